package main

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestIndexListsEveryPage checks that readers can find each page from docs/README.md.
func TestIndexListsEveryPage(t *testing.T) {
	const index = "docs/README.md"
	listed := map[string]bool{index: true}
	for _, link := range localLinks(readPage(t, index)) {
		file, _, _ := strings.Cut(link, "#")
		listed[path.Join("docs", file)] = true
	}

	for _, page := range documentPages(t) {
		if strings.HasPrefix(page, "docs/") && !listed[page] {
			t.Errorf("%s has no link to %s", index, page)
		}
	}
}

// TestManualNamesNoRelease keeps the history of releases in the changelog, and out of the pages for users.
func TestManualNamesNoRelease(t *testing.T) {
	releases := regexp.MustCompile(`(?m)^[0-9a-f]{8}`).FindAllString(readPage(t, "scripts/releases"), -1)
	if len(releases) == 0 {
		t.Fatal("found no commit in scripts/releases")
	}

	mayNameReleases := []string{"CHANGELOG.md", "docs/developers/releasing.md", "docs/developers/testing.md"}
	for _, page := range documentPages(t) {
		if slices.Contains(mayNameReleases, page) {
			continue
		}
		text := readPage(t, page)
		for _, release := range releases {
			if strings.Contains(text, release) {
				t.Errorf("%s names the release %s; describe the present, and put upgrade steps into CHANGELOG.md", page, release)
			}
		}
	}
}

// TestAnchorsAreUnique checks that each address of a section has one meaning.
func TestAnchorsAreUnique(t *testing.T) {
	code := regexp.MustCompile("(?ms)^```.*?^```$")
	for _, page := range documentPages(t) {
		if page == "docs/reference/json-api.md" { // generated; a route and a type can share a name
			continue
		}
		seen := map[string]bool{}
		for _, anchor := range anchors(code.ReplaceAllString(readPage(t, page), "")) {
			if seen[anchor] {
				t.Errorf("%s has #%s twice, want each heading once", page, anchor)
			}
			seen[anchor] = true
		}
	}
}

// TestLimitsStayShort keeps the page of limits readable. A limit of the design belongs on its topic's page.
func TestLimitsStayShort(t *testing.T) {
	page := readPage(t, "docs/limits.md")
	if bullets, words := strings.Count(page, "\n- "), len(strings.Fields(page)); bullets > 40 || words > 1800 {
		t.Errorf("docs/limits.md has %d bullets and %d words, want at most 40 and 1,800", bullets, words)
	}
}

// pageMention matches the path of a page, with the name of a section in quotes before or after it.
var pageMention = regexp.MustCompile(`(?:"([^"\\\n]+)\\?" in )?\b(docs/[\w/-]+\.md)\b(?:, "([A-Z][^"\n]+)"\))?`)

// TestSourcesNameRealPages checks that the pages and sections exist to which messages and comments send their readers.
func TestSourcesNameRealPages(t *testing.T) {
	sections := 0
	for _, source := range findFiles(t, repository, isSource) {
		text, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}

		if !strings.Contains(string(text), "docs/") { // the expression is slow
			continue
		}
		for _, m := range pageMention.FindAllStringSubmatch(string(text), -1) {
			page, section := m[2], m[1]+m[3]
			content, err := os.ReadFile(filepath.Join(repository, page))
			if err != nil {
				t.Errorf("%s names %s: %v", source, page, err)
				continue
			}
			if section == "" {
				continue
			}
			sections++
			if !strings.Contains(string(content), "# "+section+"\n") {
				t.Errorf("%s names the section %q, but %s has no such heading", source, section, page)
			}
		}
	}
	if sections == 0 {
		t.Error("no source names a section; pageMention must be wrong")
	}
}

// isSource reports whether a file is code or configuration. Test data can be output of old releases, and Markdown has
// its own test of links.
func isSource(file string) bool {
	name, _ := filepath.Rel(repository, file)
	if strings.Contains(name, "/testdata/") {
		return false
	}
	if filepath.Ext(name) == "" {
		return name == "Makefile" || strings.HasPrefix(name, "scripts/")
	}
	return slices.Contains([]string{".go", ".proto", ".py", ".ts", ".mjs", ".sh", ".toml", ".html", ".service"},
		filepath.Ext(name))
}

// TestLayersAreDocumented compares the tables of layers with the layers that TestImportsGoDown enforces.
func TestLayersAreDocumented(t *testing.T) {
	const page = "docs/developers/architecture.md"
	_, section, _ := strings.Cut(readPage(t, page), "\n## Layers\n")
	section, _, _ = strings.Cut(section, "\n## ")

	ofCoordinator, ofAgent, _ := strings.Cut(section, "| layer | packages in `agent/`")
	ofAgent, ofClient, _ := strings.Cut(ofAgent, "| layer | packages in `cmd/consort/cli/`")
	documented := map[string]string{}
	for folder, table := range map[string]string{"coordinator": ofCoordinator, "agent": ofAgent, "cmd/consort/cli": ofClient} {
		for _, row := range regexp.MustCompile(`(?m)^\| (\d+) \| ([^|]+) \|`).FindAllStringSubmatch(table, -1) {
			for name := range strings.SplitSeq(row[2], ", ") {
				documented[path.Join(folder, strings.Trim(name, "`"))] = row[1]
			}
		}
	}

	enforced := map[string]string{}
	for _, all := range [][][]string{layers, agentLayers, clientLayers} {
		for i, layer := range all {
			for _, name := range layer {
				enforced[name] = strconv.Itoa(i + 1)
			}
		}
	}
	if diff := cmp.Diff(enforced, documented); diff != "" {
		t.Errorf("layer of each package (-imports_test.go +%s):\n%s", page, diff)
	}
}
