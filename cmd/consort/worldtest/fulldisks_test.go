package worldtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/fstest"

	"consort/shared/room"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const (
	smallDisk  = 256 << 20
	firstLimit = 128 << 20 // of such a disk
	spareRoom  = 50_000_000
)

const zerosCode = `format = 2
name = "zeros"
version = "1"
title = "Writes so many zeros, and a log, when it finds the file go"
parameter = [{ name = "bytes", type = "int" }, { name = "waits", type = "int", default = 0 }]
input = [{ name = "a", required = false }]
output = [{ name = "answer", main = true, file = "zeros" }]
resources = { memory = "100 MB" }
run.command = ["sh", "-c", """
until [ $1 = 0 -o -e go ]; do sleep 0.05; done
truncate -s $0 zeros; head -c $1 /dev/urandom""", "{param.bytes}", "{param.waits}"]
`

// fullWorld has three coordinators with 1 GiB of memory and small disks, on which large files have spareRoom.
type fullWorld struct {
	*clusterWorld
	bo *user
}

func newFullWorld(t *testing.T) *fullWorld {
	testenv.NeedRoot(t, "to mount small disks")
	t.Parallel()
	w := &fullWorld{clusterWorld: newClusterWorld(t, func(n *clusterNode) {
		n.enter = []string{"prlimit", fmt.Sprint("--data=", 1<<30)}
		if err := os.Mkdir(n.data, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := syscall.Mount("tmpfs", n.data, "tmpfs", 0, fmt.Sprint("mode=700,size=", smallDisk)); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Unmount(n.data, syscall.MNT_DETACH) })
	})}
	w.leader()
	w.publishFrom(fstest.MapFS{"zeros/definition.toml": {Data: []byte(zerosCode)}}, "zeros")
	w.addAgent("site", 0, "zeros")

	w.cli("user add bo")
	var added struct{ Token string }
	if err := json.Unmarshal([]byte(w.cli("token add --user bo -o json")), &added); err != nil {
		t.Fatal(err)
	}
	w.bo = (&world{url: w.url, token: added.Token, http: w.world.http}).userIn(t)
	w.leaveFree(firstLimit + spareRoom)
	return w
}

func (w *fullWorld) free(n *clusterNode) int64 {
	disk, err := room.Measure(n.data)
	if err != nil {
		w.Fatal(err)
	}
	return disk.Free
}

// leaveFree fills each disk with a file of somebody else, or shortens that file.
func (w *fullWorld) leaveFree(bytes int64) {
	for i := range w.nodes {
		ballast, err := os.Create(filepath.Join(w.nodes[i].data, "ballast"))
		if err != nil {
			w.Fatal(err)
		}
		if size := w.free(&w.nodes[i]) - bytes; size > 0 {
			err = syscall.Fallocate(int(ballast.Fd()), 0, 0, size)
		}
		if ballast.Close(); err != nil {
			w.Fatal(err)
		}
	}
}

// wantOthersUnharmed checks that the disks have so much room for large files, and that Bo's job completes.
func (w *fullWorld) wantOthersUnharmed(spare int64) {
	w.Helper()
	const forTheLog = 3 << 20
	for i := range w.nodes {
		if got := w.free(&w.nodes[i]) - firstLimit; got < spare-forTheLog {
			w.Errorf("node %d has %d bytes above its first limit, want about %d", i, got, spare)
		}
	}
	if status, text := w.get("/readyz"); status != 200 {
		w.Errorf("/readyz: %d %s, want 200", status, text)
	}
	w.bo.wait(w.bo.run("zeros", "bytes", "64"), uws.Completed)
}

func (w *fullWorld) awaitReason(job userapi.Ref, want string) {
	w.Helper()
	eventually(w, "the job says why it waits", func() error {
		if j := w.job(job); !strings.Contains(j.Reason, want) {
			return fmt.Errorf("it is %s with the reason %q, want one with %q", j.Phase, j.Reason, want)
		}
		return nil
	})
}

func TestResultsThatDoNotFit(t *testing.T) {
	w := newFullWorld(t)
	later := w.run("zeros", "bytes", "60000000")
	never := w.run("zeros", "bytes", "150000000")
	w.awaitReason(later, "no room for the outputs: too little free disk space: 60 MB are needed")
	w.awaitReason(never, "150 MB are needed, but the disk can hold only 134 MB")
	w.wantOthersUnharmed(spareRoom)
	eventually(w, "the operator reads which jobs wait", func() error {
		status, err := w.client.Cluster(w.Context())
		text := fmt.Sprint(status.Attention)
		if err == nil && !(strings.Contains(text, never.ID+" (150 MB)") && strings.Contains(text, later.ID+" (60 MB)")) {
			err = fmt.Errorf("the lines are %s, want both jobs with their sizes", text)
		}
		return err
	})

	w.cli("job abort %s", never.ID)
	eventually(w, "the abort frees the site's disk", func() error {
		left, err := filepath.Glob(filepath.Join(w.dir, "site-work", never.ID+"*"))
		if len(left) > 0 {
			err = fmt.Errorf("%s is still there", left)
		}
		return err
	})
	if job := fmt.Sprintf("%+v", w.job(never)); !strings.Contains(job, "the outputs are not stored") {
		t.Errorf("the aborted job is %s, want a note that its outputs are not stored", job)
	}
	w.wantOthersUnharmed(spareRoom)

	w.leaveFree(smallDisk)
	w.wait(later, uws.Completed)
	if got := len(w.readResults(later)["answer"]); got != 60_000_000 {
		t.Errorf("the result has %d bytes, want 60 MB", got)
	}
}

// TestJobsCompleteBelowTheFirstLimit has a result of 2 MiB, and a larger log.
func TestJobsCompleteBelowTheFirstLimit(t *testing.T) {
	const logSize = 3 << 20
	w := newFullWorld(t)
	job := w.bo.run("zeros", "bytes", fmt.Sprint(2<<20), "waits", fmt.Sprint(logSize))
	w.bo.waitForPhase(job, uws.Executing)

	w.leaveFree(firstLimit - 10<<20)
	eventually(w, "the node is not ready", func() error {
		if status, _ := w.get("/readyz"); status != 503 {
			return fmt.Errorf("/readyz: %d, want 503", status)
		}
		return nil
	})
	writeFile(t, filepath.Join(w.dir, "site-work", job.ID+"-1", "work", "go"), "")
	w.bo.wait(job, uws.Completed)
	if result, log := len(w.bo.readResults(job)["answer"]), len(w.bo.readLog(job, "stdout")); result != 2<<20 || log != logSize {
		t.Errorf("the result has %d bytes and the log %d, want all %d and %d", result, log, 2<<20, logSize)
	}
}

func TestUploadsThatDoNotFit(t *testing.T) {
	testenv.Need(t, "curl")
	w := newFullWorld(t)
	curl := func(size int, fill byte) string {
		path := filepath.Join(t.TempDir(), "big")
		if err := os.WriteFile(path, bytes.Repeat([]byte{fill}, size), 0o600); err != nil {
			return err.Error()
		}
		defer os.Remove(path)
		out, err := exec.CommandContext(t.Context(), "curl", "-sS", "-o", os.DevNull, "--limit-rate", "20M",
			"--expect100-timeout", "60", "-w", "%{http_code}, Retry-After %header{retry-after}, %{size_upload}",
			"-H", "Authorization: Bearer "+w.token, "-F", "bytes=1", "-F", "a=@"+path, w.url+"/rest/zeros").CombinedOutput()
		if err != nil {
			return fmt.Sprint(string(out), err)
		}
		return string(out)
	}

	const waits = "503, Retry-After 2, 0"
	for size, want := range map[int]string{60_000_000: waits, 140_000_000: "413, Retry-After , 0"} {
		if got := curl(size, 0); got != want {
			t.Errorf("an upload of %d bytes: status, header and bytes sent are %q, want %q", size, got, want)
		}
	}
	folder := t.TempDir()
	for i := range 14 {
		path := filepath.Join(folder, fmt.Sprint(i))
		writeFile(t, path, fmt.Sprint(i))
		if err := os.Truncate(path, 10_000_000); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range [][]string{
		{"sweep", "submit", "zeros", "--name", "big", "-p", "bytes=1", "--each", "a=@" + folder + "/*"},
		{"job", "submit", "zeros", "-p", "bytes=1", "-f", "a=@" + folder},
	} {
		cmd := exec.CommandContext(t.Context(), programs(t).Consort, args...)
		cmd.Env = []string{"HOME=" + w.dir, "CONSORT_SERVER=" + w.url, "CONSORT_TOKEN=" + w.token}
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "can hold only 134 MB") {
			t.Errorf("%s with 140 MB in small files: %v, %s; want a refusal", args[0], err, out)
		}
	}
	w.wantOthersUnharmed(spareRoom)

	answers := make([]string, 4)
	var uploads sync.WaitGroup
	for i := range answers {
		uploads.Go(func() { answers[i] = curl(20_000_000, byte(i)) })
	}
	w.bo.wait(w.bo.run("zeros", "bytes", "65"), uws.Completed)
	uploads.Wait()
	slices.Sort(answers)
	if !strings.HasPrefix(answers[0], "303") || !strings.HasPrefix(answers[1], "303") || answers[2] != waits || answers[3] != waits {
		t.Errorf("four uploads with room for two got %q, want two jobs, and twice %q", answers, waits)
	}
	w.wantOthersUnharmed(spareRoom - 40_000_000)
}
