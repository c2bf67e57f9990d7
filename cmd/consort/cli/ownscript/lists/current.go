package lists

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"consort/shared/delivery"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// Current is the active conda or virtual environment.
var Current = Source{File: "current", kind: currentKind}

// ActivePrefix returns the directory of Current, or "". A virtual environment is activated on top of conda's.
func ActivePrefix() string { return cmp.Or(os.Getenv("VIRTUAL_ENV"), os.Getenv("CONDA_PREFIX")) }

var (
	venvPython     = lazyregexp.New(`(?m)^version(?:_info)?\s*=\s*(\d+\.\d+)`)
	venvSeesSystem = lazyregexp.New(`(?mi)^include-system-site-packages\s*=\s*true`)
	metadataDir    = lazyregexp.New(`site-packages/([^/]+\.(?:dist|egg)-info)`)
	nameAndVersion = lazyregexp.New(`(?ms)^Name: *(\S+).*?^Version: *(\S+)`)
	channelSubdir  = lazyregexp.New(`/(noarch|(linux|osx|win)-\w+)(/[^/]*)?$`)
)

// exportCurrent reads the records that installers leave in an environment, which often has neither conda nor pip.
func (p *Project) exportCurrent() (*environment, error) {
	prefix := ActivePrefix()
	if prefix == "" {
		return nil, errors.New(`no environment is active; first run "conda activate NAME" or "source .venv/bin/activate"`)
	}

	records, err := condaRecords(prefix)
	if err != nil {
		return nil, err
	}
	pip := p.installedByPip(prefix, records)
	e := p.condaEnvironment(records, pip)

	settings := p.text(filepath.Join(prefix, "pyvenv.cfg"))
	if m := venvPython.FindStringSubmatch(settings); m != nil {
		e.Dependencies = append(e.Dependencies, "python="+m[1])
	}
	if len(e.Dependencies) == 0 {
		return nil, fmt.Errorf("%s is neither a conda environment nor a virtual environment; activate another one", prefix)
	}
	isOfJobsPlatform := runtime.GOOS == "linux" && (runtime.GOARCH == "amd64") == (p.Platform == packages.X86)
	e.origin.IsInstalled = true
	e.origin.IsComplete = isOfJobsPlatform && !venvSeesSystem.MatchString(settings)
	if venvSeesSystem.MatchString(settings) {
		p.Notef("Warning: %s also uses the system's packages. The job gets only the packages installed in the "+
			"environment itself.", prefix)
	}

	e.Dependencies = append(e.Dependencies, pipEntry(slices.Sorted(maps.Values(pip))))
	return e, nil
}

// condaRecord is a file in conda-meta.
type condaRecord struct {
	Name, Version, Build, Channel, Subdir, URL string
	Files                                      []string
}

func condaRecords(prefix string) ([]condaRecord, error) {
	files := glob(prefix, "conda-meta/*.json")
	records := make([]condaRecord, len(files))
	for i, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(data, &records[i]); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	return records, nil
}

func glob(dir, pattern string) []string {
	found, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
	for i := range found {
		found[i] = filepath.Join(dir, found[i])
	}
	return found
}

// condaEnvironment lists the packages that pip has not replaced.
func (p *Project) condaEnvironment(records []condaRecord, pip map[string]string) *environment {
	e := new(environment)
	uses := map[string]int{}
	for _, r := range records {
		isOfOtherLinux := strings.HasPrefix(r.Subdir, "linux-") && r.Subdir != p.Platform
		switch {
		case pip[packages.Normal(r.Name)] != "", r.Name == "micromamba": // each lock has its own installer
		case isOfOtherLinux && strings.HasSuffix(r.Name, r.Subdir):
		case isOfOtherLinux:
			e.Dependencies = append(e.Dependencies, r.Name+"="+r.Version)
		default:
			e.Dependencies = append(e.Dependencies, r.Name+"="+r.Version+"="+r.Build)
		}

		if channel := channelSubdir.ReplaceAllString(cmp.Or(r.URL, r.Channel), ""); channel != "" {
			uses[channel]++
		}
	}

	// A small channel comes first, because it was added for packages that the large one has in other versions.
	e.Channels = slices.Sorted(maps.Keys(uses))
	slices.SortStableFunc(e.Channels, func(a, b string) int { return uses[a] - uses[b] })
	return e
}

// installedByPip returns the requirements for the Python packages that are not conda's, by their names.
func (p *Project) installedByPip(prefix string, records []condaRecord) map[string]string {
	ofConda := map[string]bool{}
	for _, r := range records {
		for _, file := range r.Files {
			if m := metadataDir.FindStringSubmatch(file); m != nil {
				ofConda[m[1]] = true
			}
		}
	}

	lines := map[string]string{}
	for _, dir := range append(glob(prefix, "lib/python*/site-packages"), filepath.Join(prefix, "Lib", "site-packages")) {
		for _, info := range glob(dir, "*.*-info") {
			if ofConda[filepath.Base(info)] {
				continue
			}
			m := nameAndVersion.FindStringSubmatch(p.text(info+"/METADATA") + p.text(info+"/PKG-INFO") + p.text(info))
			if m == nil {
				p.Notef("Warning: the package in %s is left out, because its metadata has no name and version.", info)
			} else if m[1] != "pip" {
				lines[packages.Normal(m[1])] = p.requirementOf(info, m[1], m[2])
			}
		}
		for _, link := range glob(dir, "*.egg-link") { // from "setup.py develop"
			name := strings.TrimSuffix(filepath.Base(link), ".egg-link")
			lines[packages.Normal(name)] = "-e " + p.pathInList(filepath.Join(entries(p.text(link))...))
		}
	}
	return lines
}

// requirementOf names the place from which a package was installed (PEP 610), or else its version.
func (p *Project) requirementOf(info, name, version string) string {
	var origin struct {
		URL, Subdirectory string
		Dir               struct{ Editable bool } `json:"dir_info"`
		Repository        struct {
			VCS    string
			Commit string `json:"commit_id"`
		} `json:"vcs_info"`
	}
	_ = json.Unmarshal([]byte(p.text(info+"/direct_url.json")), &origin) // a package from an index has no such file

	fragment := ""
	if origin.Subdirectory != "" {
		fragment = "#subdirectory=" + origin.Subdirectory
	}
	local := wanted.LocalPath(origin.URL)
	switch {
	case origin.URL == "":
		return name + "==" + version
	case origin.Repository.VCS != "":
		return name + " @ " + origin.Repository.VCS + "+" + origin.URL + "@" + origin.Repository.Commit + fragment
	case local == origin.URL:
		return name + " @ " + origin.URL + fragment
	case !p.exists(local):
		p.Notef("Warning: %s was installed from %s, which no longer exists. Version %s from the package index is "+
			"used instead.", name, local, version)
		return name + "==" + version
	case origin.Dir.Editable:
		return "-e " + p.pathInList(path.Join(local, origin.Subdirectory))
	}
	return p.pathInList(path.Join(local, origin.Subdirectory))
}

func (p *Project) pathInList(local string) string {
	relative, err := filepath.Rel(p.Dir, delivery.WithoutLinks(local))
	if err != nil { // on another drive
		return local
	}
	return "./" + filepath.ToSlash(relative)
}
