package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"consort/coordinator/auth"
	"consort/shared/opus/opustest"
)

// opusFigures are the costs of one import.
type opusFigures struct {
	first, again         time.Duration
	command, coordinator int64 // peak memory
}

func measureOpus(ctx context.Context, b *bench) error {
	jobs := choose(b.quick, 1000, 10_000)
	few, err := importOpus(ctx, b, jobs)
	if err != nil {
		return err
	}
	many, err := importOpus(ctx, b, 10*jobs)
	if err != nil {
		return err
	}
	sizes := fmt.Sprintf(", %s jobs and %s", count(10*jobs), count(jobs))
	addMultiple(&b.table, "import from OPUS"+sizes, many.first, few.first, ms)
	addMultiple(&b.table, "the same import again"+sizes, many.again, few.again, ms)
	addMultiple(&b.table, "memory of the import"+sizes, many.command, few.command, mib)
	addMultiple(&b.table, "memory of its coordinator"+sizes, many.coordinator, few.coordinator, mib)
	return nil
}

func importOpus(ctx context.Context, b *bench, jobs int) (f opusFigures, err error) {
	dir, err := b.scratch("opus")
	if err != nil {
		return f, err
	}
	if err := writeOpus(dir, jobs); err != nil {
		return f, err
	}
	s, err := b.coordinator(dir, auth.HashToken(operator))
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()

	for _, took := range []*time.Duration{&f.first, &f.again} {
		if err := dropFromCache(filepath.Join(dir, "var")); err != nil {
			return f, err
		}
		begin := time.Now()
		p, err := b.start(dir, nil, "consort", "opus", "import", "var", "--settings", "settings.env", "--zone", "UTC",
			"--server", s.url(), "--token", operator)
		if err != nil {
			return f, err
		}
		for ticks, ended := time.Tick(20*time.Millisecond), false; !ended; {
			select {
			case <-ctx.Done():
				return f, errors.Join(ctx.Err(), p.stop())
			case <-p.waited:
				*took, ended = time.Since(begin), true
			case <-ticks:
				f.command, f.coordinator = max(f.command, p.ownMemory()), max(f.coordinator, s.ownMemory())
			}
		}
		if output := p.errorOutput(); p.stop() != nil {
			return f, fmt.Errorf("the import failed: %s", output)
		}
	}
	return f, nil
}

// dropFromCache makes the files of a folder come from the disk, as those of old jobs do. Otherwise only the smaller
// installation might be in the page cache.
func dropFromCache(folder string) error {
	syscall.Sync()
	var files errgroup.Group
	files.SetLimit(32)
	err := filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		files.Go(func() error {
			f, err := os.Open(path)
			if err != nil {
				return err
			}
			defer f.Close()
			return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
		})
		return nil
	})
	return errors.Join(err, files.Wait())
}

// ownMemory returns the resident memory without mapped files, which the kernel can drop.
func (p *process) ownMemory() int64 {
	text := field(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid), "RssAnon")
	kib, _ := strconv.ParseInt(strings.TrimSuffix(text, " kB"), 10, 64)
	return kib << 10
}

func writeOpus(dir string, jobs int) error {
	in := opustest.Open(filepath.Join(dir, "var"))
	in.AddCode(opustest.Words.Name, opustest.Words)
	var previous []opustest.File
	for i := range jobs {
		id, owner := fmt.Sprintf("%06x", i), strconv.Itoa(i/2%100)
		result := opustest.File{Entity: "e" + id, Role: "total", Name: "total.txt", Text: id}
		in.AddJob(opustest.Job{ID: id, Phase: "COMPLETED", Code: opustest.Words, Values: []string{"total=total.txt"},
			Owner: opustest.User{Name: "user" + owner, Token: "token-" + owner}, Created: time.Unix(1.6e9+60*int64(i), 0),
			Inputs: previous, Results: []opustest.File{result}})
		if previous, result.Role = nil, "text"; i%2 == 0 {
			previous = []opustest.File{result}
		}
	}
	settings := []byte("OPUS_BASE_URL=https://opus.example.org\n")
	return errors.Join(in.Commit(), os.WriteFile(filepath.Join(dir, "settings.env"), settings, 0o600))
}
