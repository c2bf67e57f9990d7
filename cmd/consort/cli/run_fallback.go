package cli

import (
	"context"
	"errors"
	"fmt"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/selection"
	"consort/shared/filelist"
	"consort/shared/userapi"
)

// What "consort run" adds by default must not stop a command that works without it. Each function here gives up such a
// default, says so, and returns errScriptChanged. A stored sweep gives up nothing, because that would be an edit.

// errScriptChanged means that the command begins again with what is left of the script.
var errScriptChanged = errors.New("the script has changed")

func (r *scriptRun) beginAgain(warning string, leftOut []string, err error) error {
	if err != nil {
		return err
	}
	if leftOut != nil {
		r.news.Say(news.Urgent(warning), leftOut...)
	}
	return errScriptChanged
}

// fitUpload avoids the question about a large upload.
func (r *scriptRun) fitUpload(missing filelist.List) error {
	isLarge := missing.Size() > largeBytes || len(missing) > largeCount
	if !isLarge || r.yes || r.script.Earlier != nil {
		return nil
	}
	leftOut, err := r.script.Trim(missing, selection.Amount{Bytes: largeBytes, Files: largeCount})
	if leftOut == nil {
		return err
	}
	return r.beginAgain(selection.TooLarge.Message(), leftOut, err)
}

// fitChanges goes on without the files that another program has written during the upload.
func (r *scriptRun) fitChanges() error {
	leftOut, err := r.script.LeaveOutChanged()
	if leftOut == nil {
		return err
	}
	return r.beginAgain(selection.Changing.Message(), leftOut, err)
}

// fitRefusal tries a plainer script if the quota is full. It returns other errors as they are.
func (r *scriptRun) fitRefusal(ctx context.Context, refusal error) error {
	problem, isRefused := errors.AsType[*userapi.Problem](refusal)
	if !isRefused || problem.Code != "over-limit" || r.script.Earlier != nil {
		return refusal
	}

	refused := r.project.Bundle.Digest
	leftOut, err := r.script.LeaveOutExtras()
	if err != nil {
		return err
	}
	if r.makeProject(ctx) != nil || r.project.Bundle.Digest == refused {
		return refusal
	}

	if r.hasSent {
		r.c.ReleaseFiles(ctx, r.holder)
		r.holder = ""
		r.hasSent = false
	}
	return r.beginAgain(fmt.Sprintf("Warning: %v; trying without these parts of the project", problem), leftOut, nil)
}
