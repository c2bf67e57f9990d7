package attempts

import (
	"context"
	"errors"
	"fmt"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/returned"
)

// addValues adds to a manifest the values that the code has returned. It fails only if another try can read more.
func (s *Service) addValues(ctx context.Context, m *command.Manifest, d *definition.Definition) error {
	set := returned.Set{Hold: meter.NewHold(ctx)}
	for _, o := range m.Outputs {
		if !d.Output(o.Id).Values {
			continue
		}
		if o.Collection {
			set.Unreadable(o.Id, errors.New("it is a folder"))
		} else if err := s.readValues(&set, d, o); content.IsUnreadable(err) {
			set.Unreadable(o.Id, errors.New("its file is missing or damaged"))
		} else if err != nil {
			return fmt.Errorf("read the values of output %s: %w", o.Id, err)
		}
	}

	for _, v := range set.Values {
		m.Values = append(m.Values, command.NewValue(v))
	}
	m.ValueNotes = set.Notes
	return nil
}

func (s *Service) readValues(set *returned.Set, d *definition.Definition, o *command.Output) error {
	file, err := s.cfg.Files.Open(o.Sha256)
	if err != nil {
		return err
	}
	defer file.Close()
	defer set.Hold.Release()
	return set.Read(d, o.Id, file)
}

// dropValues makes room in a commit that is too large, and reports whether there was something to drop.
func dropValues(m *command.Manifest) bool {
	if len(m.GetValues())+len(m.GetValueNotes()) == 0 {
		return false
	}
	m.Values, m.ValueNotes = nil, []string{"the returned values are not stored: the job's record would be too large"}
	return true
}
