package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"consort/cmd/consort/cli/receive"
	"consort/shared/script"
	"consort/shared/shellword"
	"consort/shared/userapi"
)

// storeSources tells the server where the files of the stored script come from.
func (r *scriptRun) storeSources(ctx context.Context) error {
	r.job.Sources = ""
	if r.account.InPlace != nil { // the project of this machine has no part in the job
		return nil
	}
	if err := r.record.Include(r.script.Places()...); err != nil {
		r.news.Notef("Warning: %v", err)
	}
	sources := r.script.Sources(ctx, r.record)
	r.prepareStep(ctx)

	stored, err := r.c.StoreSources(ctx, r.job.Definition, sources)
	if err != nil {
		return err
	}
	r.job.Sources = stored.ID
	return r.checkRetracted(stored)
}

const (
	allowRetractedFlag = "allow-retracted"
	allowRetractedHelp = "run even if an input was retracted"
)

// checkRetracted fails if the job would get a retracted file. The script that has written such a file can run again to
// replace it; see checkRetractedReads.
func (r *scriptRun) checkRetracted(stored *userapi.StoredSources) error {
	origin := &r.script.Origin
	var others []string
	origin.Retracted = nil
	for _, name := range stored.Retracted {
		p := script.ResultPath(origin.Directory, name)
		switch {
		case r.job.AllowRetracted:
		case r.asked.Sweep == "" && r.record.IsOldOutput(origin.Local(p), origin.Step):
			origin.Retracted = append(origin.Retracted, p)
		default:
			others = append(others, p)
		}
	}

	if others != nil {
		return &advice{
			errors.New(strings.Join(stored.Warnings, "; ")),
			fmt.Sprintf("Nothing was started. Replace or delete such files, or leave them out, as with --without %s. "+
				"To use them all the same, add --%s.", shellword.Quote(others[0]), allowRetractedFlag),
		}
	}
	for _, warning := range stored.Warnings {
		r.news.Warnf("Warning: %s", warning)
	}
	return nil
}

// checkRetractedReads fails if a script has continued from its own retracted output.
func checkRetractedReads(origin *receive.Origin) error {
	for _, p := range origin.Retracted {
		if origin.Step.Inputs.Files[origin.Local(p)].Access == script.Read {
			return fmt.Errorf("the job has read the retracted file %s; repeat the command with --without %s", p, shellword.Quote(p))
		}
	}
	return nil
}
