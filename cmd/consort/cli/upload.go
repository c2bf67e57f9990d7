package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/config"
	"consort/shared/userapi"
)

// envUploadPatience sets the time for which an upload waits for the coordinator that has its first part.
const envUploadPatience = "CONSORT_UPLOAD_PATIENCE"

func (a *App) uploadCommand() *cobra.Command {
	return commandGroup("upload", "Upload large files ahead of a job, and list or delete unfinished uploads",
		`"consort job submit" and "consort sweep submit" automatically use resumable uploads for files of 32 MiB or more.
An upload's full size counts towards your quota until a job uses it. It expires a week after its last data arrived.`,
		command("send FILE", "Upload a file, and print a value that you can use as an input",
			`Upload a file, and print upload:ID. Use that as the value of an input, for any number of jobs. After an interruption,
run the same command again: it continues where it stopped.`,
			`  cube=$(consort upload send cube.fits) && consort job submit moments -f cube="$cube"`,
			argumentCount(1, 1), a.withClient(a.sendUpload)),
		command("ls", "List your uploads that no job has used",
			"List the uploads that count towards your quota: the unfinished ones, and the complete ones that no "+
				"job has used.",
			"  consort upload ls", argumentCount(0, 0), a.withClient(a.listUploads)),
		command("rm ID...", "Delete uploads",
			"Delete uploads, and free their space. Jobs keep their files.",
			"  consort upload rm 5f0c1e9a7b3d42c8a6e1f09d8b7c6a54", argumentCount(1, -1), a.withClient(a.deleteUploads)),
	)
}

func (a *App) sendUpload(ctx context.Context, c *userapi.Client, args []string) error {
	path := config.ExpandHome(strings.TrimPrefix(args[0], "@"))
	file, size, err := a.openInput(path)
	if err != nil {
		return err
	}
	defer file.Close()
	transfer, endBar, err := a.uploadOptions()
	if err != nil {
		return err
	}
	done, err := c.Upload(ctx, userapi.Upload{FileName: filepath.Base(path), Content: file, Size: size}, transfer)
	endBar()
	if err != nil {
		return adviseResuming(err)
	}
	return a.printJSONOrLine(done, userapi.UploadScheme+safeLine(done.ID))
}

func (a *App) listUploads(ctx context.Context, c *userapi.Client, _ []string) error {
	uploads, _, err := readPagedList(0, func(cursor string, _ int) ([]userapi.ResumableUpload, string, error) {
		page, err := c.Uploads(ctx, cursor)
		return page.Uploads, page.Next, err
	})
	if err != nil {
		return err
	}
	if a.output == jsonFormat {
		return a.printJSON(userapi.UploadList{Uploads: uploads})
	}
	var rows [][]string
	for _, u := range uploads {
		rows = append(rows, []string{u.ID, u.State, bytesText(u.Offset), bytesText(u.Size), timeText(u.Expires), u.FileName})
		if u.Problem != "" {
			a.notify("Upload %s: %s.", u.ID, u.Problem)
		}
	}
	return a.printTable([]string{"ID", "STATE", "ARRIVED", "SIZE", "EXPIRES (UTC)", "FILE"}, rows)
}

func (a *App) deleteUploads(ctx context.Context, c *userapi.Client, args []string) error {
	for _, id := range args {
		if err := c.DeleteUpload(ctx, strings.TrimPrefix(id, userapi.UploadScheme)); err != nil {
			return fmt.Errorf("%s: %w", id, err)
		}
	}
	return nil
}

// adviseResuming adds to the error of an upload how to continue it.
func adviseResuming(err error) error {
	if !errors.Is(err, userapi.ErrInterrupted) {
		return err
	}
	return &advice{err, "Run the same command again within a week (within a day for a folder): the upload " +
		"continues where it stopped."}
}

// uploadOptions returns the options with which large files get a progress bar. The caller must call endBar.
func (a *App) uploadOptions() (t userapi.UploadOptions, endBar func(), err error) {
	if text := a.Getenv(envUploadPatience); text != "" {
		patience, err := config.ParseSeconds(text)
		if err != nil {
			return t, nil, usageError(nil, "%s: %v", envUploadPatience, err)
		}
		t.AwayFor, t.Outage = patience.Std(), userapi.DefaultOutage+patience.Std()
	}
	bar := &uploadBar{meter: a.newMeter()}
	t.Progress = bar.show
	t.Note = func(text string) {
		bar.meter.clear()
		a.notify("%s", safeLine(text))
	}
	return t, bar.meter.clear, nil
}

// uploadBar shows the progress of one file after the other.
type uploadBar struct {
	meter *meter

	mu    sync.Mutex
	name  string
	since time.Time // the rate is that of the bytes from first on
	first int64
}

func (b *uploadBar) show(name string, sent, size int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if name != b.name || sent <= b.first {
		b.name, b.since, b.first = name, time.Now(), sent
	}
	b.meter.mu.Lock()
	defer b.meter.mu.Unlock()
	b.meter.draw(func() string { return barText(name, sent, size, sent-b.first, time.Since(b.since)) })
}

// barText describes a transfer that has recently sent some bytes in some time.
func barText(name string, sent, size, recent int64, took time.Duration) string {
	const width = 20
	share := float64(sent) / float64(max(1, size))
	filled := min(max(int(share*width), 0), width)
	text := fmt.Sprintf("[%s%s] %d%% %s of %s", strings.Repeat("=", filled), strings.Repeat(" ", width-filled),
		int(100*share), bytesText(sent), bytesText(size))
	if recent > 0 && took >= time.Second {
		rate := float64(recent) / took.Seconds()
		left := time.Duration(min(float64(size-sent)/rate, 1e9)) * time.Second
		text += fmt.Sprintf(", %s/s, %s left", bytesText(int64(rate)), left)
	}
	return text + ": " + safeLine(name)
}
