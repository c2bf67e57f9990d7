// Package packages describes the software that travels with a code: the table [packages] of its definition, the lock
// that names each file, and what a site offers. It starts no programs.
//
// Package wanted reads an author's list, package solve makes the lock, and package agent/environment installs it.
package packages

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// The platforms, by their names in conda.
const (
	X86 = "linux-64"
	ARM = "linux-aarch64"
)

// Machines has what "uname -m" prints on each platform.
var Machines = map[string]string{X86: "x86_64", ARM: "aarch64"}

// DefaultGlibc is the C library of RHEL 8.
const DefaultGlibc = "2.28"

// Table is [packages] in a definition.
type Table struct {
	Conda     []string `toml:"conda" json:"conda,omitempty"`
	Pip       []string `toml:"pip" json:"pip,omitempty"`
	From      string   `toml:"from" json:"from,omitempty"`   // a file with a list
	Image     string   `toml:"image" json:"image,omitempty"` // a SIF file, in place of all other keys
	Channels  []string `toml:"channels" json:"channels,omitempty"`
	Platforms []string `toml:"platforms" json:"platforms,omitempty"` // default: X86
	Glibc     string   `toml:"glibc" json:"glibc,omitempty"`         // of the oldest site; default: DefaultGlibc
	CUDA      string   `toml:"cuda" json:"cuda,omitempty"`           // of the oldest driver; default: builds without CUDA
}

// Fingerprint changes when the table asks for something else. Locks store it, so it must stay as it is.
func (t Table) Fingerprint() string {
	for _, list := range []*[]string{&t.Conda, &t.Pip, &t.Platforms} {
		*list = slices.Sorted(slices.Values(*list))
	}
	return Fingerprint(t)
}

// Fingerprint returns a short hash of plain data.
func Fingerprint(data any) string {
	text, _ := json.Marshal(data)
	return fmt.Sprintf("%.16x", sha256.Sum256(text))
}

var (
	glibcVersion = lazyregexp.New(`^2\.[1-9]\d$`)
	cudaVersion  = lazyregexp.New(`^\d+(\.\d+)?$`)
	loginInURL   = lazyregexp.New(`https?://(?:[^/@\s:]*:)?([^/@\s]+)@|https?://\S*(?:/t/|[?&]\w*(?:token|key)=)([^/&\s]+)`)
	variable     = lazyregexp.New(`^\$\{?\w+\}?$`)
)

// ValidGlibc reports whether a text is a version of the C library. Such versions can be compared as texts.
func ValidGlibc(version string) bool { return glibcVersion.MatchString(version) }

// Check reports each mistake with its key, which is empty for the whole table.
func (t *Table) Check(report func(key, problem string)) {
	switch lists := len(t.Conda) + len(t.Pip) + len(t.From); {
	case t.Image == "" && lists == 0:
		report("", "needs conda, pip, from or image as a key, to say what to install")
	case t.Image != "" && lists+len(t.Channels)+len(t.Platforms)+len(t.Glibc)+len(t.CUDA) > 0:
		report("image", "cannot be used with other keys; install the packages in the image")
	case strings.Contains(t.Image, "://"):
		report("image", "must be a SIF file; create one with: apptainer pull image.sif ADDRESS")
	}
	for i, name := range t.Platforms {
		if Machines[name] == "" || slices.Contains(t.Platforms[:i], name) {
			report("platforms", fmt.Sprintf("%.40q is unknown or repeated; supported: %s, %s", name, X86, ARM))
		}
	}
	if t.Glibc != "" && (!ValidGlibc(t.Glibc) || t.Glibc < "2.17") {
		report("glibc", `must be a version, "2.17" or later`)
	}
	if t.CUDA != "" && !cudaVersion.MatchString(t.CUDA) {
		report("cuda", `must be a version such as "12.4"`)
	}
	if slices.ContainsFunc(slices.Concat(t.Conda, t.Pip, t.Channels), HasLogin) {
		report("", LoginProblem)
	}
}

// LoginProblem is for a published text for which HasLogin is true.
const LoginProblem = "a URL contains a login, which all users of the code could read; use ${VARIABLE}, micromamba " +
	"auth login, or ~/.netrc"

// HasLogin reports whether a text has a URL with a password or token that is not a variable.
func HasLogin(text string) bool {
	m := loginInURL.FindStringSubmatch(text)
	return m != nil && !variable.MatchString(m[1]+m[2])
}

var (
	separators = lazyregexp.New(`[-_.]+`)
	firstName  = lazyregexp.New(`^(?:\S*::)?(\w[\w.-]*)`)
)

// NameIn returns the name of the package in a requirement such as "conda-forge::numpy>=2", or "".
func NameIn(requirement string) string {
	if m := firstName.FindStringSubmatch(requirement); m != nil {
		return strings.ToLower(m[1])
	}
	return ""
}

// Normal returns the spelling in which the names of Python packages are compared.
func Normal(name string) string { return separators.ReplaceAllString(strings.ToLower(name), "-") }
