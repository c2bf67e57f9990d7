package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/shared/userapi"
	"consort/shared/uws"
)

// outputs describes the output files of a job.
type outputs struct {
	name string
	n    int
	size int64
}

// show returns the time for the outputs, with their rate.
func (o outputs) show(d time.Duration) string {
	if o.n == 1 {
		return fmt.Sprintf("%s (%s)", seconds(d), mibs(float64(o.size)/d.Seconds()))
	}
	return fmt.Sprintf("%s (%s)", seconds(d), rate(float64(o.n)/d.Seconds()))
}

// measurePush measures the time from the end of a job's code to COMPLETED. In this time, the agent hashes and uploads
// the outputs, and the coordinator hashes, syncs and stores them. For comparison, the same files are uploaded with sftp
// and sha256sum, and copied with cp and a sync.
func measurePush(ctx context.Context, b *bench) error {
	dir, err := b.scratch("push")
	if err != nil {
		return err
	}
	s, err := b.dev(dir)
	if err != nil {
		return err
	}
	for _, o := range []outputs{
		{"1 file of " + choose(b.quick, "256 MiB", "1 GiB"), 1, choose[int64](b.quick, 256<<20, 1<<30)},
		{"2,000 files of 4 KiB", 2000, 4 << 10},
	} {
		if err == nil {
			err = compareUploads(ctx, b, s, o)
		}
	}
	return errors.Join(err, s.stop())
}

func compareUploads(ctx context.Context, b *bench, s *server, o outputs) error {
	files, err := makeFiles(b, o)
	if err != nil {
		return err
	}
	defer os.RemoveAll(files)

	var ours, theirs, copies []time.Duration
	for range choose(b.quick, 1, 3) { // in turns, because the speed of a shared machine changes
		took, err := pushJob(ctx, s, o)
		if err != nil {
			return err
		}
		ours = append(ours, took)
		if took, err = uploadWithOpenSSH(ctx, b, files); err != nil {
			return err
		}
		theirs = append(theirs, took)
		if took, err = copySynced(b, files); err != nil {
			return err
		}
		copies = append(copies, took)
	}

	took, other, cp := times(ours).quantile(0.5), times(theirs).quantile(0.5), times(copies).quantile(0.5)
	b.table.addWithCeiling("push, seal, commit: "+o.name+"; against sftp + sha256sum", o.show(took), o.show(other),
		other.Seconds()/took.Seconds())
	b.table.addWithCeiling("push, seal, commit: "+o.name+"; against cp + fsync", o.show(took), o.show(cp),
		cp.Seconds()/took.Seconds())
	return nil
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

// pushJob runs a job with the outputs. It returns the time from the end of the code to the end of the job.
func pushJob(ctx context.Context, s *server, o outputs) (time.Duration, error) {
	job, ended, completed, err := runWithOutputs(ctx, s, o)
	if err != nil {
		return 0, err
	}
	return completed.Sub(ended), s.client.Delete(ctx, job)
}

// runWithOutputs runs a job, and returns when its code ended and when it was completed.
func runWithOutputs(ctx context.Context, s *server, o outputs) (job userapi.Ref, ended, done time.Time, err error) {
	job, err = s.submit(ctx, "many", false, fmt.Sprintf("n=%d", o.n), fmt.Sprintf("size=%d", o.size))
	if err == nil {
		err = s.waitCompleted(ctx, job)
	}
	if err != nil {
		return job, ended, done, err
	}
	doc, err := s.client.UWSJob(ctx, job, uws.Wait{})
	if err != nil {
		return job, ended, done, err
	}
	ended, err = siteEnd(ctx, s, job)
	return job, ended, doc.EndTime, err
}

// siteEnd returns the time at which the code of a job's first attempt ended, from its provenance.
func siteEnd(ctx context.Context, s *server, job userapi.Ref) (time.Time, error) {
	text, err := s.client.Provenance(ctx, job.ID, "json")
	if err != nil {
		return time.Time{}, err
	}
	var record struct {
		Activity map[string]struct {
			Ended struct { // the code; the attempt ends later, after the upload
				Time time.Time `json:"$"`
			} `json:"fed:endedAt"`
		} `json:"activity"`
	}
	if err := json.Unmarshal(text, &record); err != nil {
		return time.Time{}, err
	}
	attempt, ok := record.Activity["job:"+job.ID+".a1"]
	if !ok || attempt.Ended.Time.IsZero() {
		return time.Time{}, fmt.Errorf("the provenance of %s has no end time for the code of its first attempt", job.ID)
	}
	return attempt.Ended.Time, nil
}

// makeFiles creates the same files as the job.
func makeFiles(b *bench, o outputs) (string, error) {
	dir, err := b.scratch("files")
	if err != nil {
		return "", err
	}

	block := []byte(strings.Repeat("0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.\n", 1024))
	for i := range o.n {
		f, err := os.Create(filepath.Join(dir, fmt.Sprintf("%06d.dat", i+1)))
		if err != nil {
			return "", err
		}
		_, err = fmt.Fprintf(f, "%06d\n", i+1)
		for left := o.size - 7; left > 0 && err == nil; left -= int64(len(block)) {
			_, err = f.Write(block[:min(left, int64(len(block)))])
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return "", err
		}
	}
	return dir, nil
}

// copySynced copies files one after the other and makes each durable.
func copySynced(b *bench, from string) (time.Duration, error) {
	to, err := b.scratch("copy")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(to)
	entries, err := os.ReadDir(from)
	if err != nil {
		return 0, err
	}
	begin := time.Now()
	for _, e := range entries {
		if err := copyOne(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return 0, err
		}
	}
	return time.Since(begin), nil
}

func copyOne(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}
