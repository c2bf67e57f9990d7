package samedata

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"consort/shared/lazyregexp"
)

// HDF5 files are compared by what h5dump prints. Its sibling h5diff exits with 0 for objects that it cannot compare,
// and applies its tolerance to integers.

const (
	hdf5Start     = "\x89HDF\r\n\x1a\n"
	hdf5TimeLimit = 10 * time.Minute

	// confinedDump leaves h5dump one file descriptor, which the file itself takes. So no link or virtual dataset can open
	// another file. macOS has no limit of memory.
	confinedDump = `exec 3<&-; ulimit -v 4000000; ulimit -c 0; ulimit -n 4 && exec h5dump "$@"`
)

var (
	hdf5External = lazyregexp.New(`^\s*(EXTERNAL_LINK|USERDEFINED_LINK|EXTERNAL|VIRTUAL) `)
	hdf5Inexact  = lazyregexp.New(`H5T_STD_REF_DSETREG|H5T_STD_REF |LDOUBLE|H5T_TIME|\b(80|96|128)-bit`)
)

// dump is a running h5dump.
type dump struct {
	*bufio.Scanner
	cmd *exec.Cmd
}

func startDump(ctx context.Context, file string, flags ...string) (*dump, error) {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", confinedDump, "sh")
	cmd.Args = append(append(cmd.Args, flags...), file)
	cmd.Env = append(os.Environ(), "HDF5_PLUGIN_PRELOAD=::", "HDF5_USE_FILE_LOCKING=FALSE", "LC_ALL=C")
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, unreadableError(err.Error())
	}

	d := &dump{bufio.NewScanner(out), cmd}
	d.Buffer(nil, maxTokenBytes)
	d.Scan() // the name of the file
	return d, nil
}

func (d *dump) stop() {
	_ = d.cmd.Process.Kill() // it may have ended
	_ = d.cmd.Wait()
}

// finish is called after the last line.
func (d *dump) finish() error {
	if d.Err() != nil || d.cmd.Wait() != nil {
		return unreadableError("h5dump cannot read the file without plugins, or within its time and memory limits")
	}
	return nil
}

func (c *comparer) compareHDF5(x, y *source) (Result, error) {
	if runtime.GOOS == "windows" {
		return onlyBytes("HDF5 files are not read on Windows"), nil
	}
	if _, err := exec.LookPath("h5dump"); err != nil {
		return onlyBytes("h5dump is not installed (Debian: hdf5-tools; conda: hdf5)"), nil
	}
	ctx, cancel := context.WithDeadline(c.ctx, c.started.Add(hdf5TimeLimit))
	defer cancel()

	var files []string
	for _, s := range []*source{x, y} {
		file, err := c.newSpool()
		if err != nil {
			return Result{}, err
		}
		defer file.remove()

		if err := storeHDF5(ctx, s, file); err != nil {
			return Result{}, err
		}
		files = append(files, file.Name())
	}
	return c.compareDumps(ctx, files[0], files[1])
}

// storeHDF5 fails if a dump would not show all data of the file.
func storeHDF5(ctx context.Context, s *source, to *spool) error {
	if _, err := to.add(s); err != nil {
		return err
	}
	d, err := startDump(ctx, to.Name(), "--header", "--properties")
	if err != nil {
		return err
	}
	defer d.stop()

	for d.Scan() {
		if hdf5External.Match(d.Bytes()) {
			return unreadableError("the HDF5 file refers to other files")
		}
		if hdf5Inexact.Match(d.Bytes()) {
			return unreadableError("h5dump does not print long doubles and region references exactly")
		}
	}
	return d.finish()
}

func (c *comparer) compareDumps(ctx context.Context, fileA, fileB string) (Result, error) {
	flags := []string{"--noindex", "--escape", "--width=1", "--format=%.16e"}
	a, err := startDump(ctx, fileA, flags...)
	if err != nil {
		return Result{}, err
	}
	defer a.stop()

	b, err := startDump(ctx, fileB, flags...)
	if err != nil {
		return Result{}, err
	}
	defer b.stop()

	result := remarks{"the timestamps or storage layout of objects"}.result()
	object := `group "/"`
	isSingle := false
	for a.Scan() {
		if !b.Scan() {
			return bytesDiffer, b.finish()
		}
		keyword, rest, _ := strings.Cut(strings.TrimSpace(a.Text()), " ")
		switch keyword {
		case "GROUP", "DATASET", "ATTRIBUTE":
			object = strings.ToLower(keyword) + " " + strings.TrimSuffix(rest, " {")
		case "DATATYPE":
			isSingle = strings.Contains(rest, "H5T_IEEE_F32")
		}

		if a.Text() == b.Text() {
			continue
		}
		if !c.compareDumped(a.Text(), b.Text(), isSingle) {
			return different("the structure or a string differs, at or after %.200s", object), nil
		}
		if result.Verdict == SameData {
			result = changed(true, "numbers differ in %.200s", object)
		}
	}

	if err := a.finish(); err != nil || b.Scan() {
		return bytesDiffer, err
	}
	return result, b.finish()
}

// compareDumped reports whether two lines are values, and differ only in numbers.
func (c *comparer) compareDumped(p, q string, isSingle bool) bool {
	x, okX := parseNumber(strings.Trim(p, " ,"))
	y, okY := parseNumber(strings.Trim(q, " ,"))
	if isSingle && okX && okY {
		c.gaps.add(single(x.float()), single(y.float()))
		return true
	}
	return !strings.ContainsAny(p, `"{;`) && c.compareWords(p, q)
}
