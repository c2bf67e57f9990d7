package solve

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"consort/shared/packages"
)

// checkInstalled compares the locked wheels with the environment that the list stands for. An installer does not
// record the index of a package, so the same version can be another file here.
func (p *Project) checkInstalled() error {
	if p.Installed == "" || !p.list.IsInstalled {
		return nil
	}
	var others []string
	for _, pkg := range p.Bundle.Definition.Lock.All() {
		if pkg.Kind == packages.Wheel && pkg.Source == "" && differsFromInstalled(p.Path(pkg), p.Installed) {
			others = append(others, pkg.Name+" "+pkg.Version)
		}
	}
	if others != nil {
		return fmt.Errorf("the package index has other code than your environment for: %s. If you installed such a package "+
			"from another index, set UV_INDEX to that index, or install the package from its file", strings.Join(others, ", "))
	}
	return nil
}

// differsFromInstalled is false if the two cannot be compared, as with builds for different platforms.
func differsFromInstalled(wheel, prefix string) bool {
	r, err := zip.OpenReader(wheel)
	if err != nil {
		return false
	}
	defer r.Close()

	for _, f := range r.File {
		dir, isRecord := strings.CutSuffix(f.Name, ".dist-info/RECORD")
		if !isRecord || strings.Contains(dir, "/") {
			continue
		}
		for _, site := range []string{"lib/python*/site-packages/", "Lib/site-packages/"} {
			found, _ := fs.Glob(os.DirFS(prefix), site+dir+".dist-info") // a wheel's name is a valid pattern
			if len(found) > 0 {
				installed, _ := fs.Sub(os.DirFS(prefix), found[0]) // the paths are valid
				locked, _ := fs.Sub(r, dir+".dist-info")
				return tagsOf(installed) == tagsOf(locked) && !isRecorded(locked, installed)
			}
		}
	}
	return false
}

func tagsOf(info fs.FS) (tags string) {
	text, _ := fs.ReadFile(info, "WHEEL")
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "Tag:") && !strings.Contains(line, "-none-any") {
			tags += strings.TrimSpace(line)
		}
	}
	return tags
}

// isRecorded reports whether an installation has each module of a wheel, with the same hash.
func isRecorded(wheel, installed fs.FS) bool {
	has := map[string]bool{}
	text, _ := fs.ReadFile(installed, "RECORD")
	for line := range strings.Lines(string(text)) {
		has[strings.TrimSpace(line)] = true
	}
	text, _ = fs.ReadFile(wheel, "RECORD")
	for line := range strings.Lines(string(text)) {
		top, _, _ := strings.Cut(line, "/")
		isModule := strings.Contains(line, ".py,sha256=") || strings.Contains(line, ".so,sha256=")
		if isModule && !noModule.MatchString(top) && len(has) > 0 && !has[strings.TrimSpace(line)] {
			return false
		}
	}
	return true
}
