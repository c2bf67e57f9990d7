package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"consort/shared/userapi"
)

// ways are those in which files cross the line; see allWays. Every second one leads to the site.
var ways = [...]string{"result", "input", "checkpoint", "checkpoint back", "stayed"}

// timing is how long something took.
type timing struct {
	what string
	took time.Duration
}

// measureFar measures transfers over long lines. Small files are compared with a line without delay.
func measureFar(ctx context.Context, b *bench) error {
	var near []timing
	err := b.withFarSite(ctx, 0, func(f *farSite) (err error) {
		near, err = f.smallFiles(ctx, b)
		return err
	})
	for _, roundTrip := range []time.Duration{100 * time.Millisecond, 250 * time.Millisecond} {
		if err != nil {
			break
		}
		err = b.withFarSite(ctx, roundTrip, func(f *farSite) error {
			far, err := f.smallFiles(ctx, b)
			if err != nil {
				return err
			}
			for i, t := range far {
				b.table.addRoundTrips(ms(roundTrip)+", "+t.what, t.took, near[i].took, roundTrip)
			}
			return errors.Join(f.largeFile(ctx, b, ms(roundTrip)), f.smallBesideLarge(ctx, b, ms(roundTrip)))
		})
	}
	return err
}

func (f *farSite) allWays(ctx context.Context, c cargo) (took [len(ways)]time.Duration, err error) {
	if took[0], took[1], err = f.resultAndInput(ctx, c); err != nil {
		return took, err
	}
	if took[2], took[3], err = f.checkpoint(ctx, c); err != nil {
		return took, err
	}
	took[4], err = f.gather(ctx, 1, c)
	return took, err
}

// smallFiles begins at a site that has not logged in yet.
func (f *farSite) smallFiles(ctx context.Context, b *bench) (all []timing, err error) {
	for _, c := range []cargo{{"1,000 files", 1000, 1000, 0}, {"200 folders", 200, 1000, 1}} {
		took, err := f.allWays(ctx, c)
		if err != nil {
			return nil, err
		}
		for i, way := range ways {
			all = append(all, timing{c.name + ": " + way, took[i]})
		}
		rsync, err := f.withOpenSSH(ctx, b, c, "rsync")
		if err != nil {
			return nil, err
		}
		all = append(all, timing{c.name + ": rsync", rsync[0]})
	}
	took, err := f.gather(ctx, 200, cargo{n: 1, size: 1000})
	return append(all, timing{"200 results that stayed", took}), err
}

func (f *farSite) largeFile(ctx context.Context, b *bench, line string) error {
	ours, theirs := cargo{n: 1, size: choose(b.quick, 500, 1000) * 1e6}, cargo{n: 1, size: choose(b.quick, 50, 200) * 1e6}
	share := func(c cargo, took time.Duration) float64 { return float64(c.size) / took.Seconds() / farBandwidth }
	took, err := f.allWays(ctx, ours)
	if err != nil {
		return err
	}
	peers, err := f.withOpenSSH(ctx, b, theirs, "put", "get", "rsync")
	if err != nil {
		return err
	}
	for i, way := range ways {
		got, sftp := share(ours, took[i]), share(theirs, peers[i%2])
		b.table.addWithCeiling(fmt.Sprintf("%s, %d MB: %s", line, ours.size/1e6, way),
			fmt.Sprintf("%.2f of the bandwidth", got), fmt.Sprintf("%.2f by sftp", sftp), got/sftp)
	}
	b.table.addFigure(line+", large file: rsync", fmt.Sprintf("%.2f of the bandwidth", share(theirs, peers[2])))
	return nil
}

// withOpenSSH copies files over the line in some ways: put and get of sftp, and rsync. The time of sftp is without its
// login, because its file is smaller than ours.
func (f *farSite) withOpenSSH(ctx context.Context, b *bench, c cargo, ways ...string) (took times, err error) {
	dir, err := b.scratch("openssh")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	server, stop, err := startSSHD(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer stop()
	address, err := f.line.To("127.0.0.1:" + server.port)
	_, server.port, _ = net.SplitHostPort(address)
	from := filepath.Join(dir, "from")
	err = errors.Join(err,
		runCommand("sh", farCodes+"/far/far.sh", from, fmt.Sprint(c.n), fmt.Sprint(c.size), fmt.Sprint(c.folders)))

	timed := func(input, program string, args ...string) time.Duration {
		cmd, begun := exec.CommandContext(ctx, program, args...), time.Now()
		cmd.Stdin = strings.NewReader(input)
		if out, failed := cmd.CombinedOutput(); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w: %.300s", program, failed, out))
		}
		return time.Since(begun)
	}
	for _, way := range ways {
		to, sftp := filepath.Join(dir, way), server.sftpArguments()
		if way == "rsync" {
			took = append(took, timed("", way, "-r", "-e", "ssh "+strings.Join(server.options(), " "), from, server.login+":"+to))
		} else {
			took = append(took, timed(way+" "+from+" "+to, "sftp", sftp...)-timed("", "sftp", sftp...))
		}
	}
	return took, err
}

func (f *farSite) smallBesideLarge(ctx context.Context, b *bench, line string) error {
	alone, err := f.sendPlots(ctx)
	if err != nil {
		return err
	}
	large := make([]userapi.Ref, 4)
	for i := range large {
		if large[i], err = f.write(ctx, "sent", cargo{n: 1, size: 500e6}); err != nil {
			return err
		}
	}
	allAreSending := func() (err error) {
		for _, job := range large {
			err = errors.Join(err, f.waitUntil(ctx, job, func(j *userapi.Job) bool { return j.Progress.Fraction != nil }))
		}
		return err
	}
	if err := allAreSending(); err != nil {
		return err
	}
	underLoad, err := f.sendPlots(ctx)
	if err := errors.Join(err, allAreSending()); err != nil {
		return err
	}
	addMultiple(&b.table, line+", 300 kB during four large transfers; against alone", underLoad, alone, seconds)
	return nil
}

func (f *farSite) sendPlots(ctx context.Context) (median time.Duration, err error) {
	took := make(times, 3)
	for i := 0; i < len(took) && err == nil; i++ {
		_, took[i], err = f.sendResult(ctx, cargo{n: 1, size: 300_000})
	}
	return took.quantile(0.5), err
}
