package jobs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/uws"
)

// The table of a sweep is a GATHERED input that is one file. Its results are the files from which its values come.

// checkTableInput refuses the table of a sweep where the user has more likely forgotten to name a result.
func (s *Service) checkTableInput(declared *definition.Input, sweep *state.Sweep) error {
	mayBeECSV := func(kind string) bool {
		return strings.HasPrefix(kind, "text/") || strings.Contains(kind, "ecsv") || strings.HasPrefix(kind, "*/") ||
			kind == "application/octet-stream"
	}
	if len(declared.ContentType) > 0 && !slices.ContainsFunc(declared.ContentType, mayBeECSV) {
		return invalidInput(declared.Name, "sweep:%s is the sweep's table in ECSV format, but this input takes "+
			"%s; to use the rows' files, write sweep:%[1]s/RESULT", sweep.Name, strings.Join(declared.ContentType, ", "))
	}
	return nil
}

// gatherTable is gather for the table.
func (s *Service) gatherTable(
	ctx context.Context, p auth.Principal, d *definition.Definition, awaited *command.Input,
) (files, results []*command.Input, err error) {
	declared, g := d.Input(awaited.Name), proto.CloneOf(awaited.Gathering)
	rows, err := s.endedRows(ctx, d, declared, g)
	if err != nil {
		return nil, nil, err
	}
	if missing := missingRows(rows); missing != nil && !g.Partial {
		return nil, nil, command.ErrChanged // just now; the next look finds the failure
	} else if missing != nil {
		g.Missing = missingText(g, missing, len(rows)) + "; they have no values in the table"
	}
	stored, err := s.storeTable(ctx, p, g.Sweep)
	if err != nil {
		return nil, nil, err
	}

	g.TableRows = uint32(len(rows))
	table := &command.Input{
		Name: declared.Name, Source: command.Input_GATHERED, FileName: g.Name + ".ecsv", Gathering: g,
		Sha256: stored.SHA256, Size: stored.Size, ContentType: "text/plain", Upload: ids.NewUpload(s.cfg.WallClock()),
	}
	err = s.cfg.State.View(func(v *state.View) error {
		if sweep, err := v.Sweep(g.Sweep); err != nil || !sweep.HasEnded() || sweep.RowChanges != g.RowChanges {
			return cmp.Or(ignoreNotFound(err), command.ErrChanged)
		}
		results, err = s.sourcesOfTable(v, table, rows)
		return err
	})
	return []*command.Input{table}, results, err
}

func (s *Service) storeTable(ctx context.Context, p auth.Principal, sweep string) (content.File, error) {
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := s.cfg.WriteTable(ctx, p, sweep, w)
		w.CloseWithError(err)
		written <- err
	}()
	stored, err := s.cfg.Files.Put(ctx, r, MaxUploadSize)
	r.Close()
	return stored, errors.Join(err, <-written)
}

// sourcesOfTable returns the results with the values of the rows, for the provenance. The table names the jobs of the
// other rows: those past MaxGathered, and those whose files have expired.
func (s *Service) sourcesOfTable(
	v *state.View, table *command.Input, rows []*state.SweepRow,
) (sources []*command.Input, err error) {
	for _, row := range rows {
		if whyRowIsMissing(row) != "" || len(sources) >= MaxGathered {
			continue
		}
		j, jobErr := v.Job(row.Job)
		results, err := v.Results(row.Job)
		if err := errors.Join(jobErr, err); err != nil {
			return nil, err
		}
		d, err := s.cfg.Definitions.OfJob(j.Definition, j.DefinitionVersion)
		if err != nil {
			return nil, err
		}
		for _, o := range results.Outputs {
			if declared := d.Output(o.Id); declared != nil && declared.Values && !o.Collection &&
				uws.Phase(j.Phase) != uws.Archived {
				source := resultFile(table.Name, j.Id, o.Id, "", o.Sha256, o.Size, o.ContentType)
				source.Upload, sources = table.Upload, append(sources, source)
			}
		}
	}
	return sources, nil
}
