package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"consort/shared/delivery"
	"consort/shared/userapi"
)

// checkDir finds mistakes in -d before a job is created.
func (f *submitFlags) checkDir(cmd *cobra.Command) error {
	switch {
	case !cmd.Flags().Changed("dir"):
		return nil
	case !f.wait:
		return usageError(cmd, "-d works only with --wait, because the results exist only when the job has ended")
	case f.dir == "":
		return usageError(cmd, "-d is empty; give a directory for the results")
	}

	info, err := os.Stat(f.dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return usageError(cmd, "-d: %v", err)
	case !info.IsDir():
		return usageError(cmd, "-d %s: this is a file; give a directory for the results", f.dir)
	}
	return nil
}

// mayHaveResults reports whether the result of waitForJob means that the job has ended.
func mayHaveResults(waitErr error) bool {
	status := exitStatus(waitErr)
	return waitErr == nil || status == exitJobError || status == exitJobAborted
}

// downloadSubmitted downloads all results of the job that "job submit" has waited for.
func (a *App) downloadSubmitted(ctx context.Context, c *userapi.Client, id, dir string) error {
	recorded := a.recordDownloads(ctx, c, dir)
	defer recorded.save()

	var gone error
	fetch := func(ctx context.Context, _ int, d *resultDownload) error {
		job, err := c.Job(ctx, id)
		if err != nil {
			return err
		}
		if len(job.Results) == 0 {
			d.notify("Nothing to download: %s.", whyNoResults(job))
			return nil
		}

		var wanted []userapi.Result
		wanted, gone = withoutGone(job, job.Results)
		d.isSilent = true
		d.meter.expect(wanted)
		d.announce(recorded, job, dir, nil)
		return d.fetchResults(ctx, job, wanted, dir)
	}
	files, err := a.downloadResults(ctx, c, 1, a.newMeter(), false, fetch)
	if err != nil {
		return a.adviseDownload(err, id, dir)
	}

	if len(files) > 0 {
		a.notify("The results are in %s", dir)
	}
	return gone
}

// adviseDownload replaces the advice of "results get": to repeat "job submit" would create a second job.
func (a *App) adviseDownload(err error, id, dir string) error {
	text := "Do not submit the job again. Download its results with: consort job results get " + id + " -d " +
		a.system.quote(dir)
	if errors.Is(err, delivery.ErrRefused) {
		text += "\nChoose another directory, or add --replace, which moves your version to " + delivery.ReplacedDir + "."
	}
	return &advice{fmt.Errorf("download the results of job %s: %w", id, err), text}
}
