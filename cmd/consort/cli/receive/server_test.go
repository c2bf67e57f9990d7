package receive_test

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/receive"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/userapi"
)

// This file stands in for the server.

// storedOutputs returns the results of a job, from their contents by stored path.
func storedOutputs(job *userapi.Job, files map[string]string) receive.Outputs {
	out := receive.Outputs{Job: job}
	for i, p := range slices.Sorted(maps.Keys(files)) {
		m := userapi.Member{Path: p, URL: files[p], Size: int64(len(files[p])), SHA256: filelist.Hash([]byte(files[p]))}
		out.Files = append(out.Files, receive.MemberFile(job.ID, script.FilesResult, i, m, p))
	}
	return out
}

// fetchStored implements delivery.Delivery.Fetch for the files of storedOutputs, whose URL is their content.
func fetchStored(staging string, files []*delivery.File) error {
	for _, f := range files {
		if err := os.WriteFile(filepath.Join(staging, f.Staged), []byte(f.Source.(receive.Source).URL), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// deliverStored puts the results of a single job where its command wants them.
func deliverStored(ctx context.Context, o *receive.Origin, job *userapi.Job, files map[string]string) (receive.Report, error) {
	return o.Deliver(ctx, &delivery.Delivery{Job: job.ID, Dir: o.Results, Fetch: fetchStored}, "", storedOutputs(job, files))
}
