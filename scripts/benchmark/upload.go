package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// receiveCommand, as the only argument, makes this program a plain server for uploads.
const receiveCommand = "receive-plain"

// measureUpload measures "consort upload send" until the file is stored, and both ends have compared its SHA-256. For
// comparison, the file is sent in one request to a server that hashes, writes and syncs it. That client hashes nothing.
func measureUpload(ctx context.Context, b *bench) error {
	o := outputs{name: choose(b.quick, "1 GiB", "8 GiB"), n: 1, size: choose[int64](b.quick, 1<<30, 8<<30)}
	var files [2]string
	for i, size := range []int64{o.size, o.size / 16} {
		dir, err := makeFiles(b, outputs{n: 1, size: size})
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		files[i] = filepath.Join(dir, "000001.dat")
	}
	_, ofSmall, err := uploadResumably(ctx, b, files[1])
	if err != nil {
		return err
	}

	var ours, plain times
	var ofLarge int64
	for range choose(b.quick, 1, 3) { // in turns, because the speed of a shared machine changes
		took, err := uploadPlainly(ctx, b, files[0], o.size)
		if err != nil {
			return err
		}
		plain = append(plain, took)
		took, memory, err := uploadResumably(ctx, b, files[0])
		if err != nil {
			return err
		}
		ours, ofLarge = append(ours, took), max(ofLarge, memory)
	}

	took, other := ours.quantile(0.5), plain.quantile(0.5)
	b.table.addWithCeiling("resumable upload of "+o.name+"; against HTTP + SHA-256 + fsync", o.show(took), o.show(other),
		other.Seconds()/took.Seconds())
	b.table.addFigure("peak memory of the coordinator; with 1/16 of the size: "+mib(ofSmall), mib(ofLarge))
	return nil
}

// uploadResumably returns the time of an upload to a new coordinator, and the peak of its memory.
func uploadResumably(ctx context.Context, b *bench, file string) (took time.Duration, memory int64, err error) {
	dir, err := b.scratch("upload")
	if err != nil {
		return 0, 0, err
	}
	defer os.RemoveAll(dir)
	s, err := b.coordinator(dir, fmt.Sprintf("%x", sha256.Sum256([]byte(operator))))
	if err != nil {
		return 0, 0, err
	}

	send := exec.CommandContext(ctx, filepath.Join(b.bin, "consort"), "upload", "send", file, "--server", s.url())
	send.Env = append(os.Environ(), "CONSORT_TOKEN="+operator, "XDG_CONFIG_HOME="+dir)
	begin := time.Now()
	if out, failure := send.CombinedOutput(); failure != nil {
		err = fmt.Errorf("consort upload send: %w: %s", failure, out)
	}
	took = time.Since(begin)
	peak := field(fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid), "VmHWM")
	kib, _ := strconv.ParseInt(strings.TrimSuffix(peak, " kB"), 10, 64)
	return took, kib << 10, errors.Join(err, s.stop())
}

func uploadPlainly(ctx context.Context, b *bench, file string, size int64) (time.Duration, error) {
	dir, err := b.scratch("plain")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	var address string
	p, err := startProcess(dir, &address, self, receiveCommand)
	if err != nil {
		return 0, err
	}
	defer func() { _ = p.stop() }() // it ends by the signal

	body, err := os.Open(file)
	if err != nil {
		return 0, err
	}
	defer body.Close()
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+strings.TrimSpace(address), body)
	if err != nil {
		return 0, err
	}
	request.ContentLength = size
	begin := time.Now()
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	if text, _ := io.ReadAll(answer.Body); answer.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("the plain server answers %s", text)
	}
	return time.Since(begin), nil
}

// receivePlain prints its address, and stores bodies in its folder until the process is ended.
func receivePlain() error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Println(l.Addr())
	return http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hash := sha256.New()
		f, err := os.Create("received")
		if err == nil {
			_, err = io.CopyBuffer(io.MultiWriter(f, hash), r.Body, make([]byte, 256<<10))
			err = errors.Join(err, f.Sync(), f.Close())
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprintf(w, "%x\n", hash.Sum(nil))
	}))
}
