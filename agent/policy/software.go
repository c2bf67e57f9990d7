package policy

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// The programs that run containers.
const (
	Apptainer    = "apptainer"
	Charliecloud = "charliecloud"
	Podman       = "podman"
)

// Software is the installation of a software that definitions name. Package software uses it.
type Software struct {
	Path        []string          `toml:"path,omitempty"`        // absolute directories, put in front of PATH
	Environment map[string]string `toml:"environment,omitempty"` // more variables
	Version     string            `toml:"version,omitempty"`     // installed version; jobs that need another one are refused
	Modules     []string          `toml:"modules,omitempty"`     // environment modules, loaded in this order
	Conda       string            `toml:"conda,omitempty"`       // folder of a conda environment

	Container string   `toml:"container,omitempty"` // the program that runs the image
	From      string   `toml:"from,omitempty"`      // folder, file or name of the image
	Image     string   `toml:"image,omitempty"`     // its digest; without Container only for provenance
	Bind      []string `toml:"bind,omitempty"`      // folders of the site that the container gets
	Options   []string `toml:"options,omitempty"`   // further options of the program
}

// NeedsSetup reports whether the software needs more than variables.
func (s Software) NeedsSetup() bool { return len(s.Modules) > 0 || s.Conda != "" || s.Container != "" }

// Containers returns the features that the containers of the policy give to the site.
func (p *Policy) Containers() (features []string) {
	for name, s := range p.Software {
		if s.Container != "" {
			features = append(features, siteapi.FeatureContainer, siteapi.FeatureImage(name, ""), siteapi.FeatureImage(name, s.Image))
		}
	}
	slices.Sort(features)
	return slices.Compact(features)
}

// Images returns where each software is, or nil if none is in a container.
func (p *Policy) Images() siteapi.Images {
	images, hasContainer := siteapi.Images{}, false
	for name, s := range p.Software {
		if s.Container != "" {
			images[name], hasContainer = s.Image, true
		} else if s.NeedsSetup() || len(s.Path) > 0 || s.Version != "" { // the version is not that in an image
			images[name] = ""
		}
	}
	if !hasContainer {
		return nil
	}
	return images
}

const notAPath = "%q is not an absolute path without colons; ~ and $NAME are not expanded"

func isPath(s string) bool { return filepath.IsAbs(s) && !strings.ContainsAny(s, ":\x00") }

var (
	moduleName = lazyregexp.New(`^[\w./][[:graph:]]*$`)
	imageName  = lazyregexp.New(`^[a-z0-9][\w./:-]*$`)
)

func (p *Policy) softwareProblems() (all []problem) {
	if p.ModulesInit != "" && !isPath(p.ModulesInit) {
		all = append(all, problem{"modules_init", fmt.Sprintf(notAPath, p.ModulesInit)})
	}
	for _, name := range slices.Sorted(maps.Keys(p.Software)) {
		key, s := "software."+name, p.Software[name]
		if !ids.ValidName(name) {
			all = append(all, problem{key, "not a valid software name; use lower-case letters, digits and single " +
				"hyphens"})
		}
		for _, wrong := range append(s.problems(), s.containerProblems()...) {
			all = append(all, problem{key + "." + wrong.key, wrong.text})
		}
	}
	return all
}

// problems returns mistakes with keys relative to the software.
func (s Software) problems() (all []problem) {
	each := func(key string, values []string, isValid func(string) bool, format string) {
		for i, v := range values {
			if !isValid(v) {
				all = append(all, problem{fmt.Sprintf("%s[%d]", key, i), fmt.Sprintf(format, v)})
			}
		}
	}
	each("path", s.Path, isPath, notAPath)
	each("bind", s.Bind, isPath, notAPath)
	each("modules", s.Modules, moduleName.MatchString, "%q is not a single module name")
	each("options", s.Options, func(o string) bool { return len(o) > 2 && o[:2] == "--" && !strings.Contains(o, "\x00") },
		"%q must have the form --name or --name=value")
	all = append(all, environmentProblems("environment", s.Environment)...)
	if s.Conda != "" && !isPath(s.Conda) {
		all = append(all, problem{"conda", fmt.Sprintf(notAPath, s.Conda)})
	}
	if !printable(s.Version) {
		all = append(all, problem{"version", fmt.Sprintf("a version must have at most %d printable characters", maxVersion)})
	}
	if s.Image+s.Container != "" && !imageDigest.MatchString(s.Image) {
		all = append(all, problem{"image", `must be the image's digest: "sha256:" followed by 64 lower-case ` +
			"hexadecimal digits"})
	}
	return all
}

func (s Software) containerProblems() []problem {
	switch {
	case s.Container == "" && s.From == "" && len(s.Bind)+len(s.Options) == 0:
		return nil
	case !slices.Contains([]string{Apptainer, Charliecloud, Podman}, s.Container):
		return []problem{{"container", "must be apptainer, charliecloud or podman"}}
	case s.Conda != "":
		return []problem{{"conda", "cannot be used with a container; for an environment inside the image, use path"}}
	case s.Container == Podman && !imageName.MatchString(s.From):
		return []problem{{"from", "must be the name of the image without its digest"}}
	case s.Container != Podman && !isPath(s.From):
		return []problem{{"from", fmt.Sprintf(notAPath, s.From)}}
	}
	return nil
}

// maxVersion is the greatest length in bytes of a software's version.
const maxVersion = 100

var imageDigest = lazyregexp.New(`^sha256:[0-9a-f]{64}$`)

func printable(s string) bool {
	return len(s) <= maxVersion && utf8.ValidString(s) &&
		strings.IndexFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) < 0
}

// Installed returns the versions of the named software that are in the policy, and the digest of its container
// image.
func (p *Policy) Installed(software ...string) (versions []siteapi.Software, image string) {
	for _, name := range software {
		s := p.Software[name]
		if s.Version != "" {
			versions = append(versions, siteapi.Software{Name: name, Version: s.Version})
		}
		if image == "" || s.Container != "" {
			image = s.Image
		}
	}
	return versions, image
}

// Versions returns the versions of all software that has one in the policy, by name.
func (p *Policy) Versions() map[string]string {
	var versions map[string]string
	for name, s := range p.Software {
		if s.Version == "" {
			continue
		}
		if versions == nil {
			versions = map[string]string{}
		}
		versions[name] = s.Version
	}
	return versions
}
