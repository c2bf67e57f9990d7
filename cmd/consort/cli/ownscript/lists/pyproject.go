package lists

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

var callsSetuptools = lazyregexp.New(`\b(setuptools|distutils)\b`)

// manifest has the standard keys of a pyproject.toml, and the few that show which tool must read the rest.
type manifest struct {
	Project struct {
		Name                  string
		Dependencies, Dynamic []string
		Extras                map[string][]string `toml:"optional-dependencies"`
		Python                string              `toml:"requires-python"`
	}
	Groups      map[string][]any `toml:"dependency-groups"`
	BuildSystem map[string]any   `toml:"build-system"`
	Tool        struct {
		Pixi   map[string]any
		Poetry struct {
			Dependencies map[string]any
			IsPackage    *bool `toml:"package-mode"`
		}
		UV struct {
			Package            *bool
			Sources, Workspace map[string]any
			Index              []any
			DefaultGroups      any      `toml:"default-groups"`
			Dev                []string `toml:"dev-dependencies"`
		}
	}
}

func (p *Project) readManifest(file string) (*manifest, error) {
	data, err := p.readFile(file)
	if err != nil {
		return nil, err
	}

	m := new(manifest)
	err = toml.Unmarshal([]byte(wanted.Text(data)), m)
	if mistake, is := errors.AsType[*toml.DecodeError](err); is {
		line, _ := mistake.Position()
		return nil, fmt.Errorf("%s:%d: %w", file, line, err)
	}
	return m, err
}

func (m *manifest) isProject() bool {
	hasStandardKeys := m.Project.Name != "" || len(m.Project.Dependencies) > 0
	return hasStandardKeys || len(m.Tool.Pixi)+len(m.Tool.Poetry.Dependencies)+len(m.Tool.UV.Workspace) > 0
}

func (m *manifest) isEmpty() bool {
	entries := len(m.Project.Dependencies) + len(m.Tool.Pixi) + len(m.Tool.UV.Workspace)
	return entries == 0 && !m.isPackage() && !m.isDynamic()
}

// isPackage reports whether uv would install the project itself.
func (m *manifest) isPackage() bool {
	for _, stated := range []*bool{m.Tool.UV.Package, m.Tool.Poetry.IsPackage} {
		if stated != nil {
			return *stated
		}
	}
	return m.BuildSystem != nil
}

// isDynamic reports whether only the build backend knows the dependencies.
func (m *manifest) isDynamic() bool {
	isOfPoetry := len(m.Project.Dependencies) == 0 && len(m.Tool.Poetry.Dependencies) > 0
	return isOfPoetry || slices.Contains(m.Project.Dynamic, "dependencies")
}

// exportProject lists what "uv run" would install for a project without a lock file. uv cannot export such a project
// without writing a lock file into it.
func (p *Project) exportProject(file string) (*environment, error) {
	if path.Base(file) != pyprojectFile {
		return withPip([]string{"-e ."}), nil
	}

	m, err := p.readManifest(file)
	if err != nil {
		return nil, err
	}
	uv := m.Tool.UV
	hasSetup := p.exists(nextTo(file, setupScript)) || p.exists(nextTo(file, setupConfig))
	switch {
	case !m.isProject() && hasSetup:
		return withPip([]string{"-e ."}), nil
	case !m.isProject():
		return nil, errors.New("the file contains only tool settings; list the packages under dependencies in its " +
			"[project] table")
	case len(uv.Sources)+len(uv.Workspace) > 0 || uv.DefaultGroups != nil:
		return nil, errors.New("the settings in [tool.uv] need a lock file; create it with: uv lock")
	case m.isDynamic() && !m.isPackage() && m.Tool.Poetry.Dependencies != nil:
		return nil, errors.New("only Poetry can read this project; write a list with: poetry export -o requirements.txt")
	}

	lines, err := m.requirements(p.Launcher)
	return withPip(lines), err
}

func (m *manifest) requirements(l Launcher) ([]string, error) {
	lines := slices.Clone(m.Project.Dependencies)
	extras := l.values("--extra")
	if l.has("--all-extras") {
		extras = slices.Sorted(maps.Keys(m.Project.Extras))
	}
	for _, name := range extras {
		extra, isKnown := m.Project.Extras[name]
		if !isKnown && !m.isDynamic() {
			return nil, fmt.Errorf("the project has no extra %q", name)
		}
		lines = append(lines, extra...)
	}
	if m.isPackage() || m.isDynamic() {
		lines = append(lines, strings.TrimSuffix("-e .["+strings.Join(extras, ",")+"]", "[]"))
	}

	groups := l.values("--group")
	if l.has("--all-groups") {
		groups = slices.Sorted(maps.Keys(m.Groups))
	}
	if !l.has("--no-dev") {
		lines = append(lines, m.Tool.UV.Dev...)
		if m.Groups["dev"] != nil {
			groups = append(groups, "dev")
		}
	}
	ofGroups, err := m.inGroups(groups)
	return append(lines, ofGroups...), err
}

// inGroups returns the requirements of dependency groups (PEP 735), and of the groups that they include.
func (m *manifest) inGroups(names []string) (lines []string, err error) {
	groups := map[string][]any{}
	for name, entries := range m.Groups {
		groups[packages.Normal(name)] = entries
	}

	for i := 0; i < len(names); i++ {
		name := packages.Normal(names[i])
		entries, isKnown := groups[name]
		if !isKnown {
			return nil, fmt.Errorf("the project has no dependency group %q", names[i])
		}
		groups[name] = nil // groups can include each other

		for _, entry := range entries {
			if table, isTable := entry.(map[string]any); isTable {
				names = append(names, fmt.Sprint(table["include-group"]))
			} else {
				lines = append(lines, fmt.Sprint(entry))
			}
		}
	}
	return lines, nil
}
