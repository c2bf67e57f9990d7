package sweeps

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/uws"
)

// One command changes a sweep. What that means for its jobs and rows takes many more, which the functions of this file
// propose. Each can run anywhere and any number of times: the request does it so that its user sees the result, and the
// leader does it so that a crash loses nothing.

// do proposes a command of the cluster itself.
func (s *Service) do(ctx context.Context, body proto.Message) (*command.Result, error) {
	return command.Do(ctx, s.cfg.Log, command.New(command.PrincipalScheduler, body))
}

// pass applies the last changes of a sweep to all its jobs and files.
func (s *Service) pass(ctx context.Context, id string) error {
	for {
		err := s.view(ctx, func(v *state.View) error {
			_, err := v.Sweep(id)
			return err
		})
		if errors.Is(err, state.ErrNotFound) { // the leader has finished its deletion
			return nil
		}
		if err != nil {
			return err
		}

		if result, err := s.do(ctx, &command.PassSweep{Id: id}); err != nil || result.Done {
			return err
		}
	}
}

// settle takes outdated jobs out of the rows of a sweep, and of all sweeps that depend on it.
func (s *Service) settle(ctx context.Context, id string) error {
	_, err := whileChanged(ctx, func() (struct{}, error) { return struct{}{}, s.settleOnce(ctx, id) })
	if errors.Is(err, command.ErrNotFound) { // it was deleted
		return nil
	}
	return err
}

func (s *Service) settleOnce(ctx context.Context, id string) error {
	o, err := s.resetOutdated(ctx, id)
	if err != nil {
		return err
	}
	var dependents []*state.Sweep
	err = s.cfg.State.View(func(v *state.View) (err error) {
		dependents, err = v.DependentSweeps(id)
		return err
	})
	if err != nil {
		return err
	}
	for _, d := range dependents {
		if err := s.settle(ctx, d.Id); err != nil {
			return err
		}
	}

	if o.Record.Unsettled {
		_, err = s.do(ctx, &command.ResetRows{Id: id, Revision: o.Record.Revision, Settled: true})
	}
	return err
}

// resetOutdated returns an outline without outdated rows.
func (s *Service) resetOutdated(ctx context.Context, id string) (*outline, error) {
	for {
		if err := s.cfg.Log.WaitRead(ctx); err != nil {
			return nil, err
		}
		o, err := s.outline(id)
		if err != nil {
			return nil, err
		}
		if o.Record.Aborting && o.Record.Pass != nil {
			if err := s.pass(ctx, id); err != nil {
				return nil, err
			}
			continue
		}
		sources, err := s.sourcesOf(o)
		if err != nil {
			return nil, err
		}

		rows := o.outdatedRows(sources)
		if len(rows) == 0 {
			return o, nil
		}
		for some := range slices.Chunk(rows, state.MaxResetRows) {
			body := &command.ResetRows{Id: id, Revision: o.Record.Revision, Rows: some}
			for result := new(command.Result); !result.Done; {
				if result, err = s.do(ctx, body); err != nil {
					return nil, err
				}
			}
		}
	}
}

// sourcesOf returns the sweeps from which a sweep takes inputs, by their ids, without deleted ones.
func (s *Service) sourcesOf(o *outline) (map[string]*outline, error) {
	sources := map[string]*outline{}
	for _, id := range o.Record.Sources {
		source, err := s.outline(id)
		if err == nil {
			sources[id] = source
		} else if !errors.Is(err, command.ErrNotFound) {
			return nil, err
		}
	}
	return sources, nil
}

func (o *outline) outdatedRows(sources map[string]*outline) (rows []*command.ResetRows_Row) {
	for i, stored := range o.stored {
		if o.isOutdated(i, sources) {
			rows = append(rows, &command.ResetRows_Row{Index: uint32(i), Version: stored.GetVersion(), Job: stored.GetJob()})
		}
	}
	return rows
}

// isOutdated reports whether a row's job is older than its values or its inputs. While a sweep is aborted, a row that
// waits for a job is outdated, too. A row that its owner has aborted does not start again because of its inputs.
func (o *outline) isOutdated(i int, sources map[string]*outline) bool {
	stored, r := o.stored[i], &o.plan.Rows[i]
	switch {
	case stored.GetPhase() == "":
		return o.Record.Aborting
	case stored.Generation < r.Since:
		return true
	case stored.Phase == string(uws.Aborted):
		return false
	}

	from := stored.From
	for _, it := range r.Cells.all() {
		if it.Sweep == "" || len(from) == 0 {
			continue
		}
		if source := sources[it.Sweep]; source != nil {
			if now := source.stored[it.Row]; now.GetPhase() == "" || now.Job != from[0] {
				return true
			}
		}
		from = from[1:]
	}
	return false
}
