package crate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"consort/cmd/consort/cli/reproduce"
	"consort/shared/rocrate"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// Write writes the zip file.
func (e *Export) Write(ctx context.Context, to io.Writer) error { return e.write(ctx, to, e.chosen) }

func (e *Export) write(ctx context.Context, to io.Writer, entries []*entry) error {
	w := e.study.NewWriter(to)
	var failed reproduce.Tally
	for len(entries) > 0 {
		batch := entries[:min(len(entries), userapi.MaxStudyFiles)]
		if i := slices.IndexFunc(batch, e.isOwn); i >= 0 {
			batch = batch[:max(i, 1)]
		}
		entries = entries[len(batch):]

		if err := e.addBatch(ctx, w, batch, &failed); err != nil {
			return err
		}
	}
	e.report(&failed)

	for i, step := range w.Steps {
		if step.Sweep == "" {
			continue
		}
		if err := w.AddDocument(w.TableFile(i), func(to io.Writer) error { return e.writeTable(ctx, i, to) }); err != nil {
			return err
		}
	}
	return w.Close()
}

// isOwn reports whether a file does not come from the server.
func (e *Export) isOwn(en *entry) bool {
	return e.localPath(en.SHA256) != "" || en.Input != nil && en.Input.URL != ""
}

// addBatch adds one own file, or files of the server with one request.
func (e *Export) addBatch(ctx context.Context, w *rocrate.StudyWriter, batch []*entry, failed *reproduce.Tally) error {
	if e.isOwn(batch[0]) {
		return e.addOwn(ctx, w, batch[0].Item, failed)
	}

	var asked []userapi.StudyFile
	for _, en := range batch {
		asked = append(asked, userapi.StudyFile{Job: en.job, SHA256: en.SHA256, Size: en.Size})
	}
	return reproduce.ReadFiles(ctx, e.Client, asked, func(i int, r io.Reader) error { return w.Add(batch[i].Item, r) })
}

// localPath returns where this machine has a content, or "".
func (e *Export) localPath(sha string) string { return cmp.Or(e.Files.Path(sha), e.recovered[sha]) }

func (e *Export) addOwn(ctx context.Context, w *rocrate.StudyWriter, item rocrate.Item, failed *reproduce.Tally) error {
	if path := e.localPath(item.SHA256); path != "" {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		return w.Add(item, f)
	}
	f, err := e.download(ctx, item.Input)
	if err != nil {
		failed.Add("inputs that could not be downloaded again (add with --input)", err.Error())
		return ctx.Err()
	}
	defer f.Close()
	return w.Add(item, f.Reader())
}

// download fetches an input as anybody could, because the coordinators never had it.
func (e *Export) download(ctx context.Context, in *userapi.RecordInput) (*reproduce.Temporary, error) {
	const slowest = 10_000 // bytes per second
	ctx, cancel := context.WithTimeout(ctx, time.Duration(60+in.Size/slowest)*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, siteapi.FetchURL(in.URL, "", ""), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept-Encoding", "identity")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s", in.URL, resp.Status)
	}
	t, err := e.Files.Write(func(to io.Writer) error {
		_, err := io.Copy(to, io.LimitReader(resp.Body, in.Size+1))
		return err
	})
	if err == nil && t.SHA256 != in.SHA256 {
		t.Close()
		return nil, fmt.Errorf("the file at %s now differs from what the job downloaded", in.URL)
	}
	return t, err
}
