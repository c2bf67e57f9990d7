package definition

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestURLOfIdentifier(t *testing.T) {
	in := Input{URL: "https://archive.example/get?ID={ID}&band=r"}
	for id, want := range map[string]string{
		"M31":                 "M31",
		" NGC 6946\u00a0":     "NGC%206946",
		"J0437+4715":          "J0437%2B4715",
		"ivo://x.y/z?a=1&b#c": "ivo%3A%2F%2Fx.y%2Fz%3Fa%3D1%26b%23c",
		"é%20{ID}":            "%C3%A9%2520%7BID%7D",
	} {
		if got, want := in.URLOf(id), "https://archive.example/get?ID="+want+"&band=r"; got != want {
			t.Errorf("the URL of %q is %s, want %s", id, got, want)
		}
	}
}

func TestOnlyExplicitFalseCutsTheNetwork(t *testing.T) {
	for _, c := range []struct {
		format       int
		resources    string
		cuts, warned bool
	}{
		{2, "network = false", true, false},
		{2, "network = true", false, false},
		{2, "", false, false},
		{1, "network = false", false, true},
		{1, "", false, false},
	} {
		text := fmt.Sprintf("format = %d\nname = 'a'\nversion = '1'\ntitle = 'A'\nresources = { %s }\n"+
			"run.command = ['true']\noutput = [{ name = 'o', main = true, file = 'o' }]\n", c.format, c.resources)
		bundle, err := FromFiles(map[string][]byte{MainFile: []byte(text)})
		if err != nil {
			t.Fatal(err)
		}
		d := bundle.Definition
		warned := slices.ContainsFunc(d.formatWarnings(), func(w string) bool { return strings.Contains(w, "network") })
		if d.CutsNetwork() != c.cuts || warned != c.warned {
			t.Errorf("format %d with %q: cuts %t, warned %t; want cuts %t, warned %t",
				c.format, c.resources, d.CutsNetwork(), warned, c.cuts, c.warned)
		}
	}
}

func TestS3StaysAnIdentifier(t *testing.T) {
	for want, inputs := range map[Source][]Input{
		FromURL: {{From: []Source{FromURL}}, {From: []Source{FromURL, FromID}}},
		FromID:  {{From: []Source{FromID, FromUpload}}, {From: []Source{FromURL}, AsText: true}},
	} {
		for _, in := range inputs {
			in.Default = " S3://bucket/key"
			if got := in.ParseReference(in.Default).Kind; got != want {
				t.Errorf("from %v, as text %v: got a %s, want a %s", in.From, in.AsText, got, want)
			}
		}
	}
}

func TestS3InPublishedDefinitions(t *testing.T) {
	const input = `input = [{ name = 'i', from = ['url', 'id'], url = 'https://a.example/{ID}' }]
output = [{ name = 'a', main = true, file = 'a' }]`
	for format, want := range map[string]Source{"1": FromID, "2": FromURL} {
		if got := withOutputs(t, format, input).Input("i").ParseReference("s3://bucket/key").Kind; got != want {
			t.Errorf("format %s: got a %s, want a %s", format, got, want)
		}
	}
}
