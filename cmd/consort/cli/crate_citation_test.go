package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const fullCitation = `cff-version: 1.2.0
title: >
  Gas and
  dust
contact:
  - &henk
    given-names: Henk
    name-particle: van de
    family-names: Hulst
    email: private@example.org
    address: private street
    affiliation: Leiden <private@example.org>
    orcid: 0000-0002-1825-0097
authors:
  - *henk
  - name: The Survey Team
license: [MIT, CC-BY-4.0]
`

func TestCitationFlags(t *testing.T) {
	top := t.TempDir()
	if out, err := exec.Command("git", "init", top).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	dir := filepath.Join(top, "scripts")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}

	const full = `Taken from ../CITATION.cff: the title "Gas and dust", 2 authors and the licence MIT or CC-BY-4.0.` +
		`{"title":"Gas and dust","authors":[{"name":"Henk van de Hulst","given":"Henk","family":"van de Hulst",` +
		`"orcid":"https://orcid.org/0000-0002-1825-0097","affiliation":"Leiden"},` +
		`{"name":"The Survey Team","isOrganisation":true}],"licences":["MIT","CC-BY-4.0"]}`
	by := func(author string) citationFlags { return citationFlags{title: "T", authors: []string{author}} }
	for _, c := range []struct {
		file, want string
		flags      citationFlags
	}{
		{file: fullCitation, want: full},
		{file: "\ufeff" + strings.ReplaceAll(fullCitation, "\n", "\r\n"), want: full},
		{file: "title: 1.10\nlicense-url: https://example.org/l", want: `{"title":"1.10","licences":["https://example.org/l"]}`},
		{file: "preferred-citation: {title: P, authors: [alias: vr]}", want: `{"title":"P","authors":[{"name":"vr"}]}`},
		{file: "type: software\ntitle: M31: a map", want: "Warning: part of ../CITATION.cff was ignored: line 2: "},
		{file: "@misc{a}", want: "line 1: "},
		{file: "title:\u00a0T", want: `{"title":"T"}`},
		{file: "Please cite us.", want: "Warning: part of ../CITATION.cff was ignored: line 1: "},
		{file: "title: T\nauthors: Vera", want: "line 2: each author needs"},
		{file: "title: T\nlicense: MIT License", want: "line 2: a licence must be"},
		{file: "authors: [{given-names: First Name, family-names: Last Name}]", want: "placeholder from a template{}"},
		{fullCitation, `cff: the licence MIT or CC-BY-4.0.{"title":"T","authors":[{"name":"Vera Rubin"}]`, by("Vera Rubin")},
		{"", `"family":"Rubin","orcid":"https://orcid.org/0000-0002-1825-0097"`, by("Rubin, Vera <0000-0002-1825-0097>")},
		{"", `"name":"Gas and Dust Team","isOrganisation":true`, by("{Gas and Dust Team}")},
		{"", "leave out the email address", by("Vera <v@example.org>")},
		{"", "repeat the flag", by("Vera Rubin and Kent Ford")},
		{"", "ORCID iD must have", by("Vera 0000-0002")},
		{"", `--license "CC BY 4.0": `, citationFlags{licences: []string{"CC BY 4.0"}}},
	} {
		if err := os.WriteFile(filepath.Join(top, "CITATION.cff"), []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}

		got := ""
		found, err := c.flags.read(dir, func(format string, args ...any) { got += fmt.Sprintf(format, args...) })
		text, _ := json.Marshal(found)
		got += string(text)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q with %v:\ngot  %s\nwant %s", c.file, c.flags, got, c.want)
		}
	}
}
