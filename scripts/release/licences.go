package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

const licencesTitle = `Licences of Consort, and of all that its programs contain

Each part is named by its Go module and version. "go mod download MODULE@VERSION" fetches its source. No part was changed.
`

// dataNotices are about data in libraries that the library's own licence does not cover. The text of the MPL is among
// the licences of the modules.
var dataNotices = map[string]string{
	"golang.org/x/net/publicsuffix": "The Public Suffix List (https://publicsuffix.org/list/) is under the Mozilla " +
		"Public License 2.0.",
	"consort/shared/votable": "The words of the UCD1+ controlled vocabulary (https://www.ivoa.net/documents/UCD1+/) are " +
		"by the IVOA, under CC0 (https://creativecommons.org/publicdomain/zero/1.0/).",
}

const imageNotice = "The root certificates in the container image are those of Mozilla's NSS, from the Go module\n" +
	"golang.org/x/crypto/x509roots/fallback. They are under the Mozilla Public License 2.0."

var licenceName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)([.-].*)?$`)

// goPackage is a part of the output of "go list -json".
type goPackage struct {
	ImportPath, Dir string
	EmbedFiles      []string
	Module          *goModule
}

type goModule struct {
	Path, Version, Dir string
	Main               bool
}

// collectLicences reads the licences of all packages that are linked into any program.
func (r *release) collectLicences() error {
	root, err := output(exec.Command("go", "env", "GOROOT"))
	if err != nil {
		return err
	}
	paths := map[string]string{ // by the title in the list
		"Go " + runtime.Version() + ": LICENSE": filepath.Join(strings.TrimSpace(string(root)), "LICENSE"),
	}
	texts := map[string]string{"root certificates": imageNotice}
	for _, p := range r.programs {
		packages, err := p.packages()
		if err != nil {
			return err
		}
		for _, pkg := range packages {
			if err := pkg.addLicences(paths); err != nil {
				return err
			}
			if notice, ok := dataNotices[pkg.ImportPath]; ok {
				texts[pkg.ImportPath] = notice
			}
		}
	}

	for title, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		texts[title] = string(text)
	}
	own, err := os.ReadFile("LICENSE")
	r.licences = licenceList(string(own), texts)
	return err
}

func licenceList(own string, texts map[string]string) []byte {
	list := []byte(licencesTitle)
	add := func(title, text string) {
		list = fmt.Appendf(list, "\n%s\n%s\n%[1]s\n\n%[3]s\n", strings.Repeat("=", 80), title, strings.Trim(text, "\r\n"))
	}
	add("Consort", own)
	for _, title := range slices.Sorted(maps.Keys(texts)) {
		add(title, texts[title])
	}
	return list
}

func (p program) packages() ([]goPackage, error) {
	out, err := output(p.goCommand("list", "-deps", "-json=ImportPath,Dir,EmbedFiles,Module"))
	if err != nil {
		return nil, err
	}
	var all []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var pkg goPackage
		if err := decoder.Decode(&pkg); err != nil {
			return nil, fmt.Errorf("read the packages of %s: %w", p.name, err)
		}
		all = append(all, pkg)
	}
	return all, nil
}

// addLicences adds the paths of the licences of a package. For a library, these are the files in its folder and in the
// folders above it. For our own package, they are the files DATA.md that it embeds together with data of others.
func (pkg goPackage) addLicences(paths map[string]string) error {
	m := pkg.Module
	switch {
	case m == nil: // a part of Go
		return nil
	case m.Main:
		for _, name := range pkg.EmbedFiles {
			if path.Base(name) == "DATA.md" {
				paths[pkg.ImportPath+"/"+name] = filepath.Join(pkg.Dir, name)
			}
		}
		return nil
	}

	var names []string
	for dir := pkg.Dir; strings.HasPrefix(dir, m.Dir); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if licenceName.MatchString(e.Name()) && !e.IsDir() && filepath.Ext(e.Name()) != ".go" {
				names = append(names, strings.TrimPrefix(filepath.Join(dir, e.Name()), m.Dir+"/"))
			}
		}
	}
	if len(names) == 0 {
		return fmt.Errorf("%s has no licence, so it must not be released", pkg.ImportPath)
	}
	if strings.Contains(pkg.ImportPath, "/font/gofont/") {
		names = append(names, "font/gofont/ttfs/README") // the licence of the fonts
	}
	for _, name := range names {
		paths[m.Path+"@"+m.Version+": "+name] = filepath.Join(m.Dir, name)
	}
	return nil
}
