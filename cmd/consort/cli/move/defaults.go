package move

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/definition"
	"consort/shared/opus"
)

// noteDefaults names the defaults of inputs that are ids of files. OPUS gives such a file to the jobs of all users.
func (m *mover) noteDefaults(ctx context.Context) error {
	if m.prefix == "" {
		return nil
	}
	for _, old := range slices.Sorted(maps.Keys(m.codes)) {
		for _, v := range m.codes[old].versions {
			if v.Kind != installation.Current || v.definition == nil {
				continue
			}
			for _, in := range v.definition.Inputs {
				if err := m.noteDefault(ctx, old, v.definition, in); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (m *mover) noteDefault(ctx context.Context, code string, d *definition.Definition, in definition.Input) error {
	for _, id := range opus.SplitList(cmp.Or(in.Default, d.Opus.Defaults[in.Name])) {
		e, err := m.From.Entity(ctx, id)
		if err != nil {
			return err
		}
		holder := installation.JobOf(e.Path)
		if holder == "" || !m.From.Settings.CheckOwner {
			continue
		}
		outcomes, err := m.To.CheckImport(ctx, m.source, []string{holder})
		if err != nil {
			return err
		}
		m.note("code", code, "the default of input %s is the file %s of job %s, and works only for users who may read "+
			"that job; to let all users read it: consort job share %s --group users", in.Name, id, holder,
			cmp.Or(outcomes[0].ID, "JOB"))
	}
	return nil
}
