package policy

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/config"
	"consort/shared/packages"
)

// Packages lets codes bring their packages. Package environment installs them.
type Packages struct {
	Path      string      `toml:"path"`                 // absolute, and the same on the compute nodes
	MaxSize   config.Size `toml:"max_size"`             // of all environments together
	MaxFiles  int64       `toml:"max_files"`            // likewise, with folders
	LoginNode bool        `toml:"login_node,omitempty"` // install on the agent's machine, not in a batch job
	Platform  string      `toml:"platform,omitempty"`   // of the compute nodes; empty: as on the agent's machine
	Glibc     string      `toml:"glibc,omitempty"`      // likewise
}

// UsualPackages returns the limits of a new site.
func UsualPackages(path string) *Packages {
	return &Packages{Path: path, MaxSize: 20e9, MaxFiles: 500_000}
}

// Text returns the table as lines for a new policy. They are comments if the path cannot be used.
func (p *Packages) Text() string {
	table, _ := toml.Marshal(map[string]any{"packages": p}) // it has only plain values
	text := string(table)
	if len(p.problems()) > 0 {
		text = "This path cannot be used. Choose one without spaces, commas or colons.\n" + text
		text = "# " + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n# ") + "\n"
	}
	return "\n# Where the packages of allowed codes are installed. Without this table, such codes do not run here.\n" + text
}

func (p *Packages) problems() []problem {
	if p == nil {
		return nil
	}
	all := mountProblems("packages.path", p.Path)
	if err := CheckPackagePath(p.Path); err != nil {
		all = append(all, problem{"packages.path", err.Error()})
	}
	if p.MaxSize <= 0 || p.MaxFiles <= 0 {
		all = append(all, problem{"packages", `needs both limits, such as max_size = "20 GB" and max_files = 500000`})
	}
	if p.Platform != "" && packages.Machines[p.Platform] == "" {
		all = append(all, problem{"packages.platform", "must be " + packages.X86 + " or " + packages.ARM})
	}
	if p.Glibc != "" && !packages.ValidGlibc(p.Glibc) {
		all = append(all, problem{"packages.glibc", `must be a version such as "2.28"`})
	}
	return all
}

// CheckPackagePath refuses a folder that would break the "#!" lines of scripts. A shell then runs the next one in PATH.
func CheckPackagePath(path string) error {
	if strings.ContainsFunc(path, unicode.IsSpace) {
		return fmt.Errorf("%q contains a space, which breaks the scripts in conda packages; choose another directory", path)
	}
	return nil
}
