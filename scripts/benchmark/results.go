package main

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// cost is the wall time of some work, and the CPU time that the server needed for it.
type cost struct{ wall, cpu time.Duration }

// measureResults measures a job with many output files. It compares "consort job results get" with the download and the
// unpacking of the job's zip file.
func measureResults(ctx context.Context, b *bench) error {
	dir, err := b.scratch("results")
	if err != nil {
		return err
	}
	s, err := b.dev(dir)
	if err != nil {
		return err
	}
	return errors.Join(compareDownloads(ctx, b, s, dir, choose(b.quick, 5000, 50_000)), s.stop())
}

func compareDownloads(ctx context.Context, b *bench, s *server, dir string, files int) error {
	name, begin := fmt.Sprintf("%d files of 100 bytes", files), time.Now()
	job, _, done, err := runWithOutputs(ctx, s, outputs{n: files, size: 100})
	if err != nil {
		return err
	}
	b.table.addFigure("job with "+name+", RUN → COMPLETED", seconds(done.Sub(begin)))

	get, err := measureCost(ctx, s, func() error {
		cmd := exec.CommandContext(ctx, filepath.Join(b.bin, "consort"), "job", "results", "get", job.ID, "-q", "-d", "get")
		cmd.Dir, cmd.Env, cmd.Stderr = dir, []string{"CONSORT_SERVER=" + s.url(), "HOME=" + dir}, os.Stderr
		return cmd.Run()
	})
	if err != nil {
		return err
	}
	zipped, err := measureCost(ctx, s, func() error {
		return s.client.ReadURL(ctx, s.url()+"/jobs/"+job.ID+"/results.zip", func(r io.Reader) error { return unzip(r, dir) })
	})
	if err != nil {
		return err
	}

	b.table.addWithCeiling("results get: "+name+"; against download and unpacking of their zip", seconds(get.wall),
		seconds(zipped.wall), zipped.wall.Seconds()/get.wall.Seconds())
	b.table.addWithCeiling("results get: CPU of the coordinator; against the zip", seconds(get.cpu),
		seconds(zipped.cpu), zipped.cpu.Seconds()/get.cpu.Seconds())
	return nil
}

func measureCost(ctx context.Context, s *server, work func() error) (cost, error) {
	if err := s.waitUntilIdle(ctx); err != nil {
		return cost{}, err
	}
	before, _ := s.cpu()
	begin := time.Now()
	err := work()
	after, _ := s.cpu()
	return cost{time.Since(begin), after - before}, err
}

// unzip stores a zip file in a folder, and unpacks it there.
func unzip(r io.Reader, dir string) error {
	f, err := os.Create(filepath.Join(dir, "results.zip"))
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := io.Copy(f, r)
	if err != nil {
		return err
	}
	archive, err := zip.NewReader(f, size)
	if err != nil {
		return err
	}
	return os.CopyFS(filepath.Join(dir, "unzipped"), archive)
}
