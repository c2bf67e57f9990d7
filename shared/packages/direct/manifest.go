package direct

import (
	"maps"
	"slices"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/packages/wanted"
)

// manifest has the dependencies in a pixi.toml or a pyproject.toml. Optional groups, as for tests, are left out.
type manifest struct {
	Dependencies map[string]any
	FromPyPI     map[string]any `toml:"pypi-dependencies"`
	Target       map[string]*manifest

	Project struct{ Dependencies []string }
	Tool    struct{ Pixi, Poetry *manifest }
}

func (m *manifest) requirements() []string {
	if m == nil {
		return nil
	}

	texts := slices.Concat(m.Project.Dependencies, m.Tool.Pixi.requirements(), m.Tool.Poetry.requirements())
	texts = slices.AppendSeq(texts, maps.Keys(m.Dependencies))
	texts = slices.AppendSeq(texts, maps.Keys(m.FromPyPI))
	for _, target := range m.Target {
		texts = append(texts, target.requirements()...)
	}
	return texts
}

// inManifest returns the requirements of the first file that can be read.
func (c Code) inManifest(files ...string) (texts []string, isComplete bool) {
	for _, file := range files {
		data, err := c.ReadList(file)
		if err != nil {
			continue
		}

		var m manifest
		if toml.Unmarshal([]byte(wanted.Text(data)), &m) == nil {
			texts = m.requirements()
			return texts, len(texts) > 0
		}
	}
	return nil, false
}
