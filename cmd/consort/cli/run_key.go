package cli

import (
	"encoding/json"
	"fmt"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/ownscript"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/shared/filelist"
	"consort/shared/userapi"
	"consort/shared/userkey"
)

// The outputs of a job become a part of the next upload, so the server takes a repeated --key for another request. Only
// the project's record can tell these outputs from the user's edits.

// noteKey describes a command with --key in its step. Call it before the secrets are signed, which adds a random salt.
func (r *scriptRun) noteKey() error {
	if r.flags.key == "" {
		return nil
	}
	var values []string
	for _, f := range r.job.Fields {
		values = append(values, f.Name+"="+f.Value)
	}
	for name, value := range r.script.SecretValues { // without the user's key, the record cannot confirm a guess
		values = append(values, fmt.Sprint(r.key.Sign(userkey.OfSecret("", "", "", r.flags.key, name, value))))
	}
	slices.Sort(values)

	origin := &r.script.Origin
	d := r.project.Bundle.Definition
	command, err := json.Marshal([]any{
		origin.CommandID, r.options, values, r.job.Settings,
		d.Run, d.Lock, d.Software, d.Checkpoint, d.Script.PythonPath, ownscript.SiteBesideShell(d),
	})
	origin.Step.Keyed = history.Keyed{Key: filelist.Hash([]byte(r.flags.key)), Command: filelist.Hash(command)}
	return err
}

// findKeyedJob returns the job of a key that the server has refused, if only jobs have changed the project since.
func (r *scriptRun) findKeyedJob(refusal error) (made userapi.Submitted, _ error) {
	const anotherKey = "Nothing was started. To start a new job, give another --key."
	origin := &r.script.Origin
	step := r.record.FirstWithKey(origin.Step)
	if step == nil {
		return made, &advice{refusal, anotherKey}
	}
	first, err := receive.Resume(r.record, step)
	if err != nil {
		return made, &advice{fmt.Errorf("%w (%w)", refusal, err), anotherKey}
	}

	changed := origin.EditsSince(first)
	if step.Keyed != origin.Step.Keyed {
		changed = slices.Insert(changed, 0, "the command, its options or its packages")
	}
	if changed != nil {
		return made, &advice{
			fmt.Errorf("this --key was used for job %s, and the following has changed: %s", step.ID, safeLine(project.Some(changed))),
			anotherKey + " Get the files of the first job with: consort run --attach " + step.ID,
		}
	}
	origin.Repeat(first)
	return userapi.Submitted{ID: step.ID}, nil
}
