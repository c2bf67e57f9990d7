package siteapi_test

import (
	"strings"
	"testing"

	"consort/shared/siteapi"
)

func TestHasPrefix(t *testing.T) {
	for _, c := range []struct {
		prefix, address string
		want            bool
	}{
		{"https://a.example/data", "https://A.example:443/data/x.fits?v=1", true},
		{"https://a.example/data", "https://a.example/data?id=1", true},
		{"https://a.example/data/", "https://a.example/data/x", true},
		{"https://a.example", "https://a.example/x", true},
		{"s3://bucket", "S3://bucket/a/b", true},
		{"https://a.example/data", "https://a.example/database", false},
		{"https://a.example/", "http://a.example/x", false},
		{"https://a.example/", "https://a.example:8443/x", false},
		{"https://a.example", "https://a.example.org/x", false},
		{"https://a.example/", "https://b.a.example/x", false},
		{"https://*.example/", "https://a.example/x", false},
		{"s3://bucket", "s3://bucket2/a", false},
	} {
		u, err := siteapi.ParseInputURL(c.address)
		if err != nil {
			t.Fatalf("%s: %v", c.address, err)
		}
		if got := siteapi.HasPrefix(u, c.prefix); got != c.want {
			t.Errorf("%s has the prefix %s: got %v, want %v", c.address, c.prefix, got, c.want)
		}
	}
}

func TestFetchURL(t *testing.T) {
	for _, c := range []struct{ address, endpoint, region, want string }{
		{"s3://stpubdata/hst/a.fits", "", "", "https://stpubdata.s3.amazonaws.com/hst/a.fits"},
		{"s3://survey/J12+34%20b=c.fits", "", "eu-west-1", "https://survey.s3.eu-west-1.amazonaws.com/J12%2B34%20b%3Dc.fits"},
		{"s3://with.dots/a?versionId=3", "", "", "https://s3.amazonaws.com/with.dots/a?versionId=3"},
		{"s3://survey/%252F", "https://s3.example.org", "x", "https://s3.example.org/survey/%252F"},
		{"s3://survey", "https://s3.example.org", "", "https://s3.example.org/survey/"},
		{"https://a.example/x+y", "https://s3.example.org", "", "https://a.example/x+y"},
	} {
		if got := siteapi.FetchURL(c.address, c.endpoint, c.region); got != c.want {
			t.Errorf("%s at %q: got %s, want %s", c.address, c.endpoint, got, c.want)
		}
	}
}

func TestBadS3Addresses(t *testing.T) {
	for address, want := range map[string]string{
		"s3://key:hidden@bucket/a": "keys", "s3://bucket": "one object", "s3://bucket/folder/": "one object",
		"s3://host:9000/bucket/a": "bucket", "s3:///a": "bucket", "s3://bucket/a#1": "%23", "s3://bucket/a?acl": "%3F",
		"s3://bucket/../other/a": `".."`, "s3://bucket/100%": "%25",
	} {
		_, err := siteapi.ParseInputURL(address)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: got %v, want an error with %q that does not quote it", address, err, want)
		}
	}
}

// FuzzFetchURL checks that the URL of an object stays in its bucket.
func FuzzFetchURL(f *testing.F) {
	f.Add("a b/c+d%2F..%3F?versionId=1")
	f.Fuzz(func(t *testing.T, key string) {
		object, err := siteapi.ParseInputURL("s3://bucket/" + key)
		if err != nil {
			return
		}
		u, err := siteapi.ParseURL(siteapi.FetchURL(object.String(), "https://s3.example.org", ""))
		if err == nil && (u.Host != "s3.example.org" || u.Path != "/bucket"+object.Path) {
			t.Errorf("the key %q is fetched from %s", key, u)
		}
	})
}
