package siteapi

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// A job records an input in an object store as s3://BUCKET/KEY. Its lease has the object's https URL instead, so the
// site's policy decides about the server that the agent really contacts.

// IsS3 reports whether a text begins like the address of an object.
func IsS3(text string) bool { return len(text) >= 5 && strings.EqualFold(text[:5], "s3://") }

// ParseInputURL is ParseURL for what users give, which can also be s3://BUCKET/KEY.
func ParseInputURL(text string) (*url.URL, error) {
	if !IsS3(text) {
		return ParseURL(text)
	}
	u, err := parseS3(text)
	if err == nil && strings.HasSuffix(u.Path, "/") {
		return nil, fmt.Errorf("%w: it must name one object, as in s3://BUCKET/KEY", ErrURL)
	}
	return u, err
}

var (
	bucketName = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{1,254}$`)
	// hostLabel matches the buckets that Amazon's certificate covers as a part of the host name.
	hostLabel = lazyregexp.New(`^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$`)
)

func parseS3(text string) (*url.URL, error) {
	if err := checkLength(text); err != nil {
		return nil, err
	}
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: it is malformed; write a percent sign as %%25", ErrURL)
	case u.User != nil:
		return nil, fmt.Errorf("%w: it must not contain access keys, because the URL is recorded; store them as a "+
			"credential", ErrURL)
	case !bucketName.MatchString(u.Host):
		return nil, fmt.Errorf("%w: s3:// must be followed by a bucket name; the server is set in the credential", ErrURL)
	case strings.Contains(text, "#"), u.ForceQuery, u.RawQuery != "" && !strings.HasPrefix(u.RawQuery, "versionId="):
		return nil, fmt.Errorf(`%w: in an object key, write "#" as %%23 and "?" as %%3F; the only query allowed `+
			"is ?versionId=", ErrURL)
	case strings.Contains(u.Path, `\`) || slices.ContainsFunc(strings.Split(u.Path, "/"), isDots):
		return nil, fmt.Errorf(`%w: its key must not contain "\", "." or ".."`, ErrURL)
	case u.Path == "":
		u.Path = "/"
	}
	return u, checkLength(u.String())
}

// FetchURL returns the http or https URL of an input or a prefix. An object is at the server endpoint, or else in
// Amazon S3; region may be empty. Any other text stays as it is.
func FetchURL(text, endpoint, region string) string {
	if !IsS3(text) {
		return text
	}
	u, err := parseS3(text)
	if err != nil {
		return text
	}

	// Servers read a "+" as a space, and signatures need this one spelling.
	rest := strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(u.Path))
	if u.RawQuery != "" {
		rest += "?" + u.RawQuery
	}
	amazon := "s3.amazonaws.com"
	if region != "" {
		amazon = "s3." + region + ".amazonaws.com"
	}
	switch {
	case endpoint != "":
		return strings.TrimSuffix(endpoint, "/") + "/" + u.Host + rest
	case hostLabel.MatchString(u.Host):
		return "https://" + u.Host + "." + amazon + rest
	}
	return "https://" + amazon + "/" + u.Host + rest
}
