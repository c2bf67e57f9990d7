package cli

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/receive"
	"consort/shared/delivery"
	"consort/shared/userapi"
)

// provenanceEnding follows the id of a job in the name of the file with its provenance.
const provenanceEnding = ".prov.json"

// provenanceFile is the provenance of a job as one more file of a delivery, so that the rules for results protect the
// user's files from it, too.
type provenanceFile struct {
	file    *delivery.File // its path is chosen after those of the results
	content []byte
}

// provenanceQuery asks ProvSAP for a job, its results and all jobs before it. It names all results, so that the document
// does not depend on which ones are downloaded.
func provenanceQuery(job *userapi.Job) url.Values {
	const maxStarts = 100 // of ProvSAP
	query := url.Values{"ID": {"job:" + job.ID}, "RESPONSEFORMAT": {"PROV-JSON"}, "DEPTH": {"ALL"}, "DIRECTION": {"BACK"}}
	if len(job.Results) >= maxStarts { // then the document also has the jobs that have used them
		query.Set("DIRECTION", "BOTH")
		return query
	}
	for _, r := range job.Results {
		query.Add("ID", "consort:"+job.ID+"/"+r.ID)
	}
	return query
}

// readProvenance fetches the provenance of a job, as far as the user may read it.
func (f *resultDownload) readProvenance(ctx context.Context, job *userapi.Job) error {
	var document bytes.Buffer
	complete, warnings, err := f.client.ProvSAP(ctx, provenanceQuery(job), &document)
	if err != nil {
		return fmt.Errorf("read the provenance of job %s: %w", job.ID, err)
	}
	if !complete {
		return fmt.Errorf("the provenance of job %s is not saved, because it has more jobs than one document can have; "+
			"save a part with: consort prov export %[1]s --depth STEPS", job.ID)
	}
	for _, warning := range warnings {
		f.notify("Warning: %s", warning)
	}

	sum := sha256.Sum256(document.Bytes())
	f.provenance = &provenanceFile{
		file:    &delivery.File{SHA256: hex.EncodeToString(sum[:]), Size: int64(document.Len()), Source: receive.Source{Job: job.ID}},
		content: document.Bytes(),
	}
	return nil
}

// is reports whether a file of the delivery is the provenance. p may be nil.
func (p *provenanceFile) is(file *delivery.File) bool { return p != nil && p.file == file }

// stage writes the provenance into the staging directory if it is among the files, and returns the other files.
func (p *provenanceFile) stage(staging string, files []*delivery.File) ([]*delivery.File, error) {
	if !slices.ContainsFunc(files, p.is) {
		return files, nil
	}
	err := os.WriteFile(filepath.Join(staging, p.file.Staged), p.content, 0o666)
	return slices.DeleteFunc(slices.Clone(files), p.is), err
}
