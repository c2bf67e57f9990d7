package main

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

//go:embed hyperqueue_rows.py
var hyperQueueScript string

const hyperQueueVersion = "0.26.0"

// hyperQueue is the directory with HyperQueue's Python package, which contains its server and its worker.
type hyperQueue string

// installHyperQueue installs the makers' wheel from PyPI, unless it is in the cache.
func installHyperQueue(ctx context.Context) (hyperQueue, error) {
	dir, err := filepath.Abs(filepath.Join(".cache", "hyperqueue-"+hyperQueueVersion))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(dir); err == nil {
		return hyperQueue(dir), nil
	}

	partial := dir + ".part"
	_, err = commandOutput(ctx, "", nil, "python3", "-m", "pip", "install", "--upgrade", "--only-binary", ":all:",
		"--target", partial, "hyperqueue=="+hyperQueueVersion, "cloudpickle==3.1.1", "tqdm==4.67.1")
	if err != nil {
		return "", fmt.Errorf("install HyperQueue: %w", err)
	}
	return hyperQueue(dir), os.Rename(partial, dir)
}

// run runs a line of the shell for each row, in a folder of its own.
func (hq hyperQueue) run(ctx context.Context, b *bench, line string, rows, slots int) (cost, error) {
	dir, err := b.scratch("hyperqueue")
	if err != nil {
		return cost{}, err
	}

	// The server cannot be told where to listen, so it gets a network that has only a loopback interface.
	out, err := commandOutput(ctx, dir, []string{"PYTHONPATH=" + string(hq)},
		"bwrap", "--dev-bind", "/", "/", "--unshare-net", "--unshare-uts", "--hostname", "localhost", "--die-with-parent",
		"python3", "-c", hyperQueueScript, line, strconv.Itoa(rows), strconv.Itoa(slots))
	if err != nil {
		return cost{}, err
	}

	var wall, cpu int64
	_, figures, _ := strings.Cut(out, "nanoseconds:") // the server prints its addresses first
	if _, err := fmt.Sscan(figures, &wall, &cpu); err != nil {
		return cost{}, fmt.Errorf("read HyperQueue's times from %q: %w", out, err)
	}
	return cost{wall: time.Duration(wall), cpu: time.Duration(cpu)}, checkTrivialResults(ctx, dir, rows)
}

// runWithXargs runs a line of the shell for each row in a sandbox, and syncs its output.
func runWithXargs(ctx context.Context, b *bench, line string, rows, slots int) (cost, error) {
	// Without --as-pid-1, bwrap leaves an orphan whose CPU time would not be counted.
	const script = `seq "$1" | xargs mkdir
		seq "$1" | xargs -P "$2" -I ROW bwrap --unshare-all --as-pid-1 --ro-bind / / --dev /dev --proc /proc \
			--bind "$PWD/ROW" "$PWD/ROW" --chdir "$PWD/ROW" /bin/sh -c "$0; exec sync out.txt"`

	dir, err := b.scratch("xargs")
	if err != nil {
		return cost{}, err
	}
	used, err := costOfCommand(ctx, dir, nil, "sh", "-ec", script, line, strconv.Itoa(rows), strconv.Itoa(slots))
	if err != nil {
		return cost{}, err
	}
	return used, checkTrivialResults(ctx, dir, rows)
}
