package solve

import (
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/packages"
	"consort/shared/packages/wanted"
	"consort/shared/value"
)

// buildSettings are the keys of [tool.uv] and uv.toml about builds. "uv export" lists files, and has none of them.
type buildSettings struct {
	NoBinary        bool                         `toml:"no-binary"`
	NoBinaryPackage []string                     `toml:"no-binary-package"`
	NoBuild         bool                         `toml:"no-build"`
	NoBuildPackage  []string                     `toml:"no-build-package"`
	Constraints     []any                        `toml:"build-constraint-dependencies"`
	Extra           map[string][]any             `toml:"extra-build-dependencies"`
	Variables       map[string]map[string]string `toml:"extra-build-variables"`

	// A site's build cannot obey these.
	Config             map[string]any `toml:"config-settings"`
	ConfigPackage      map[string]any `toml:"config-settings-package"`
	NoIsolation        bool           `toml:"no-build-isolation"`
	NoIsolationPackage []string       `toml:"no-build-isolation-package"`

	isSet bool
}

// readBuildSettings takes each key from the nearest file that has it.
func (p *Project) readBuildSettings() (s buildSettings) {
	joined := map[string]any{}
	for _, table := range slices.Backward(p.readUVSettings().tables) {
		maps.Copy(joined, table.(map[string]any))
	}
	text, _ := toml.Marshal(joined) // it was read from TOML
	_ = toml.Unmarshal(text, &s)    // uv reports the mistakes

	if isAll, _ := value.ParseBoolean(os.Getenv("UV_NO_BINARY")); isAll {
		s.NoBinary = true
	}
	s.NoBinaryPackage = append(s.NoBinaryPackage, strings.Fields(os.Getenv("UV_NO_BINARY_PACKAGE"))...)
	s.isSet = fmt.Sprint(s) != fmt.Sprint(buildSettings{})
	return s
}

// settingsOption makes "uv build" read the settings of the list's project, wherever the command was started.
func (p *Project) settingsOption() []string {
	if p.list.UV == nil || !p.readBuildSettings().isSet {
		return nil
	}
	return []string{"--project", filepath.Dir(p.path(p.list.UV.File))}
}

func isAmong(name string, names []string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return packages.Normal(other) == packages.Normal(name) })
}

// namesPackage reports whether a setting is about the build of one package. "uv build" ignores such settings, so that
// package is left to the site, also if it is pure Python.
func (s buildSettings) namesPackage(name string) bool {
	return isAmong(name, slices.Concat(s.NoIsolationPackage, slices.Collect(maps.Keys(s.Variables)),
		slices.Collect(maps.Keys(s.Extra)), slices.Collect(maps.Keys(s.ConfigPackage))))
}

// limitFiles removes the files that the settings forbid from an entry of an index.
func (s buildSettings) limitFiles(e *pylockEntry) error {
	if s.NoBuild || isAmong(e.Name, s.NoBuildPackage) {
		e.Sdist = pylockFile{}
	}
	if len(e.Wheels) == 0 || !s.NoBinary && !isAmong(e.Name, s.NoBinaryPackage) {
		return nil
	}
	if e.Sdist.URL+e.Sdist.Path == "" {
		return fmt.Errorf("%s %s has no source archive, which uv's setting no-binary or no-binary-package asks for", e.Name, e.Version)
	}
	e.Wheels = nil
	return nil
}

// solverOptions does the work of limitFiles for "uv pip compile".
func (s buildSettings) solverOptions() (options []string) {
	if s.NoBinary {
		options = append(options, "--no-binary="+wanted.AllPackages)
	}
	for _, name := range s.NoBinaryPackage {
		options = append(options, "--no-binary="+name)
	}
	for _, name := range s.NoBuildPackage {
		options = append(options, onlyBinary+name)
	}
	return options
}

// checkForSite refuses the settings that a site's build of an archive would lack.
func (s buildSettings) checkForSite(name string, list []wanted.Requirement) error {
	hasOptions := func(r wanted.Requirement) bool {
		return packages.NameIn(r.Text) == name && strings.Contains(r.Text, "--config-settings")
	}
	var key string
	switch {
	case s.NoBuild:
		key = "no-build"
	case len(s.Config) > 0, slices.ContainsFunc(list, hasOptions):
		key = "config-settings"
	case isAmong(name, slices.Collect(maps.Keys(s.ConfigPackage))):
		key = "config-settings-package"
	case s.NoIsolation:
		key = "no-build-isolation"
	case isAmong(name, s.NoIsolationPackage):
		key = "no-build-isolation-package"
	default:
		return nil
	}
	return fmt.Errorf("the site must build %s, and cannot obey uv's setting %s. Build a wheel for Linux "+
		"with that setting and list the wheel, or remove the setting", name, key)
}

// variablesOf returns packages.Package.Variables for an archive.
func (s buildSettings) variablesOf(name string) string {
	query := url.Values{}
	for other, variables := range s.Variables {
		if packages.Normal(other) != name {
			continue
		}
		for key, text := range variables {
			query.Set(key, text)
		}
	}
	return query.Encode()
}

// extraRequirements returns the build requirements that the project adds to those of an archive.
func (s buildSettings) extraRequirements(name string, e *packages.Environment) (lines []string) {
	for _, other := range slices.Sorted(maps.Keys(s.Extra)) {
		if packages.Normal(other) != name {
			continue
		}
		for _, entry := range s.Extra[other] {
			line := requirementIn(entry)
			lines = append(lines, line)

			table, _ := entry.(map[string]any)
			i := slices.IndexFunc(e.Packages, func(pkg packages.Package) bool { return pkg.Is(packages.NameIn(line)) })
			if table["match-runtime"] == true && i >= 0 {
				lines = append(lines, packages.NameIn(line)+"=="+e.Packages[i].Version)
			}
		}
	}
	return lines
}

func (s buildSettings) constraints() (lines []string) {
	for _, entry := range s.Constraints {
		lines = append(lines, requirementIn(entry))
	}
	return lines
}

// requirementIn reads an entry that is a text, or a table with options.
func requirementIn(entry any) string {
	if table, isTable := entry.(map[string]any); isTable {
		entry = table["requirement"]
	}
	return fmt.Sprint(entry)
}
