package uploads_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/room"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

const uploadsPath = "/api/v1/uploads"

// user sends requests of tus to a node.
type user struct {
	*coordtest.Node
	t     *testing.T
	token string
}

func alice(t *testing.T, n *coordtest.Node) user { return user{n, t, coordtest.Alice} }

// want sends a request that must get a status. header has names and values.
func (u user) want(status int, method, path, body string, header ...string) *coordtest.Answer {
	u.t.Helper()
	r := coordtest.Request{Method: method, Path: path, Token: u.token, Header: http.Header{"Tus-Resumable": {"1.0.0"}}}
	if body != "" {
		r.Type, r.Body = userapi.PieceType, strings.NewReader(body)
	}
	if strings.HasPrefix(body, "{") {
		r.Type = "application/json"
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	a := u.Do(r)
	if a.Status != status {
		u.t.Fatalf("%s %s %q: status %d, want %d: %s", method, path, header, a.Status, status, a.Text())
	}
	return a
}

// begin returns the path of a new upload.
func (u user) begin(size int, header ...string) string {
	u.t.Helper()
	a := u.want(201, "POST", uploadsPath, "", append(header, "Upload-Length", fmt.Sprint(size))...)
	return strings.TrimPrefix(a.Header.Get("Location"), u.URL)
}

func (u user) patch(status int, upload string, offset int, body string, header ...string) {
	u.t.Helper()
	u.want(status, "PATCH", upload, body, append(header, "Upload-Offset", fmt.Sprint(offset))...)
}

func (u user) wantOffset(upload string, want int) {
	u.t.Helper()
	if got := u.want(200, "HEAD", upload, "").Header.Get("Upload-Offset"); got != fmt.Sprint(want) {
		u.t.Fatalf("the upload has the offset %s, want %d", got, want)
	}
}

// draft creates a job with an input, and returns it if it must succeed.
func (u user) draft(status int, value string) (job userapi.Job) {
	u.t.Helper()
	a := u.want(status, "POST", "/api/v1/jobs", `{"definition":"probe","values":{"input":"`+value+`"}}`)
	if err := json.Unmarshal(a.Body, &job); err != nil {
		u.t.Fatal(err)
	}
	return job
}

func (u user) wantInput(job, want string) {
	u.t.Helper()
	if got := u.want(200, "GET", "/rest/probe/"+job+"/parameters/input", "").Text(); got != want {
		u.t.Errorf("the job has an input of %d bytes, %.20q; want %d bytes, %.20q", len(got), got, len(want), want)
	}
}

func (u user) wantUsed(bytes int64) {
	u.t.Helper()
	var used userapi.Usage
	if err := json.Unmarshal(u.want(200, "GET", "/api/v1/usage", "").Body, &used); err != nil || used.UsedBytes != bytes {
		u.t.Errorf("the user's files count as %d bytes, want %d", used.UsedBytes, bytes)
	}
}

func (u user) client() *userapi.Client {
	c, err := userapi.New(userapi.Config{Server: u.URL, Token: u.token, LearnNodes: true, RetryFor: 100 * time.Millisecond})
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(c.Close)
	return c
}

func (u user) partials() int {
	entries, _ := os.ReadDir(filepath.Join(u.Config.Dir, "content", "partial"))
	return len(entries)
}

func reference(upload string) string { return "upload:" + path.Base(upload) }
func encode(text string) string      { return base64.StdEncoding.EncodeToString([]byte(text)) }
func hashOf(text string) string      { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

func checksum(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "sha256 " + encode(string(sum[:]))
}

func randomBytes(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func TestProtocol(t *testing.T) {
	u := alice(t, coordtest.New(t))
	if got := u.want(204, "OPTIONS", uploadsPath, "").Header.Get("Tus-Max-Size"); got != fmt.Sprint(1<<40) {
		t.Errorf("Tus-Max-Size is %s, want 1 TiB", got)
	}
	for _, header := range [][]string{
		{"Upload-Defer-Length", "1"}, {"Upload-Length", "-1"}, {"Upload-Length", "1", "Upload-Metadata", "filename a.fits"},
	} {
		u.want(400, "POST", uploadsPath, "", header...)
	}
	u.want(412, "POST", uploadsPath, "", "Upload-Length", "1", "Tus-Resumable", "0.2.2")
	u.want(413, "POST", uploadsPath, "", "Upload-Length", fmt.Sprint(1<<40+1))

	described := []string{"Upload-Metadata", "filename " + encode(`C:\cubes\Mü 31.fits`) + ",private", "Idempotency-Key", "k"}
	upload := u.begin(10, described...)
	if again := u.begin(10, described...); again != upload {
		t.Errorf("the same key gives %s, want %s", again, upload)
	}
	u.want(409, "POST", uploadsPath, "", "Upload-Length", "11", "Idempotency-Key", "k")
	u.patch(204, upload, 0, "0123")
	u.patch(409, upload, 0, "0123")
	u.patch(409, upload, 5, "5")
	u.patch(413, upload, 4, "456789x")
	u.patch(460, upload, 4, "4x", "Upload-Checksum", checksum("45"))
	u.patch(400, upload, 4, "45", "Upload-Checksum", "md5 AA==")
	u.want(415, "PATCH", upload, "{", "Upload-Offset", "4")
	u.wantOffset(upload, 4)
	u.draft(400, reference(upload))
	u.patch(204, upload, 4, "456789", "Upload-Checksum", checksum("456789"))
	u.patch(413, upload, 10, "x")

	for _, value := range []string{reference(upload), u.URL + upload} {
		job := u.draft(201, value)
		if in := job.Inputs[0]; in.FileName != "Mü 31.fits" || in.SHA256 != hashOf("0123456789") || in.Source != "upload" {
			t.Errorf("the input is %+v, want the upload with its name and hash", in)
		}
		u.wantInput(job.ID, "0123456789")
	}
	u.wantInput(u.draft(201, reference(u.begin(0))).ID, "")
	u.wantInput(u.draft(201, u.want(201, "POST", uploadsPath, "ab", "Upload-Length", "2").Header.Get("Location")).ID, "ab")
}

func TestHashGivesNoAccess(t *testing.T) {
	u := alice(t, coordtest.New(t))
	upload := u.begin(6)
	u.patch(204, upload, 0, "secret")

	for _, token := range []string{coordtest.Bob, ""} {
		other := user{u.Node, t, token}
		for _, method := range []string{"HEAD", "GET", "DELETE"} {
			other.want(404, method, upload, "")
		}
		other.patch(404, upload, 6, "x")
		other.draft(400, reference(upload))

		claimed := other.begin(6, "Upload-Metadata", "sha256 "+encode(hashOf("secret")))
		other.wantOffset(claimed, 0)
		other.draft(400, reference(claimed))
		other.patch(460, claimed, 0, "guess!")
		other.want(404, "HEAD", claimed, "")
		other.wantUsed(0)
	}
}

func TestSpaceOfTheUser(t *testing.T) {
	u := alice(t, coordtest.New(t))
	user{u.Node, t, coordtest.Operator}.want(204, "PATCH", "/api/v1/users/alice", `{"maxBytes":10}`)
	u.want(403, "POST", uploadsPath, "", "Upload-Length", "11")
	upload := u.begin(6)
	u.patch(204, upload, 0, "abc")
	u.wantUsed(6)
	u.want(403, "POST", uploadsPath, "", "Upload-Length", "5")
	u.want(204, "POST", uploadsPath+"/check", `{"definition":"probe","files":[{"input":"input","name":"resumed","size":6}]}`)
	u.want(204, "DELETE", upload, "")
	u.wantUsed(0)
	if n := u.partials(); n != 0 {
		t.Errorf("%d partial files are left after the deletion", n)
	}

	first, second := u.begin(4), u.begin(4)
	u.patch(204, first, 0, "abcd")
	u.patch(204, second, 0, "abcd")
	u.wantUsed(4)
	u.want(204, "DELETE", first, "")
	u.wantUsed(4)
	job := u.draft(201, reference(second))
	u.wantUsed(4)
	u.want(204, "DELETE", "/api/v1/jobs/"+job.ID, "")
	u.wantUsed(0)
	u.draft(400, reference(second))
}

func withFreeSpace(free *atomic.Int64) func(*coordinator.Config) {
	return func(c *coordinator.Config) {
		c.SpaceLimits.Statfs = func(string) (int64, int64, error) { return free.Load(), 1 << 40, nil }
	}
}

func TestDiskAndOperatorLimit(t *testing.T) {
	var free, ofOther atomic.Int64
	free.Store(100 << 30)
	ofOther.Store(70 << 30)
	limit := func(c *coordinator.Config) { c.Files.MaxUpload = 200 << 30 }
	u := alice(t, coordtest.New(t, coordtest.WithPeers, withFreeSpace(&free), limit))
	u.want(413, "POST", uploadsPath, "", "Upload-Length", fmt.Sprint(201<<30))
	u.want(503, "POST", uploadsPath, "", "Upload-Length", fmt.Sprint(96<<30))
	u.want(503, "POST", uploadsPath, "", "Upload-Length", fmt.Sprint(60<<30), "Upload-Following", fmt.Sprint(60<<30))
	u.want(413, "POST", uploadsPath, "", "Upload-Length", fmt.Sprint(60<<30), "Upload-Following", fmt.Sprint(1<<40))

	u.AddNode(withFreeSpace(&ofOther))
	if text := u.want(503, "POST", uploadsPath, "", "Upload-Length", fmt.Sprint(80<<30)).Text(); !strings.Contains(text, "second") {
		t.Errorf("the refusal is %s, want that it names the second coordinator", text)
	}
	u.begin(60 << 30)
}

func TestOnlyArrivingUploadsHoldRoom(t *testing.T) {
	const mb = 1_000_000
	coordtest.FakeTime(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(5<<30 + 10*mb)
		n := coordtest.New(t, coordtest.InMemory, withFreeSpace(&free))
		ada, bob := alice(t, n), user{n, t, coordtest.Bob}
		first := ada.begin(4 * mb)
		waiting := bob.begin(10 * mb)

		ada.patch(204, first, 0, "a", "Upload-Following", fmt.Sprint(5*mb))
		free.Add(-1)
		bob.patch(503, waiting, 0, "b")
		bob.want(503, "POST", uploadsPath, "", "Upload-Length", fmt.Sprint(mb+1))
		bob.want(204, "DELETE", bob.begin(mb), "")

		time.Sleep(room.IdleTime)
		later := bob.begin(9 * mb)
		bob.patch(204, later, 0, "b")
		ada.patch(503, first, 1, "a")
		bob.want(204, "DELETE", later, "")
		ada.patch(204, first, 1, strings.Repeat("a", 4*mb-1))
	})
}

// TestFilesThatFollow has room for 100 kB.
func TestFilesThatFollow(t *testing.T) {
	var free atomic.Int64
	free.Store(5<<30 + 100_000)
	u := alice(t, coordtest.New(t, withFreeSpace(&free)))
	file := fmt.Sprintf("/api/v1/sweeps/s/files/%x", sha256.Sum256([]byte("a")))
	u.want(413, "PUT", "/api/v1/sweeps/s/files", "a", "Upload-Following", fmt.Sprint(1<<40))
	u.want(503, "PUT", file, "a", "Upload-Following", "100000")
	u.want(204, "PUT", file, "a", "Upload-Following", "90000")

	u.want(503, "POST", uploadsPath, "", "Upload-Length", "60000", "Upload-Following", "60000")
	u.patch(204, u.begin(60_000), 0, strings.Repeat("b", 60_000))
	u.patch(204, u.begin(60_000, "Upload-Following", "60000"), 0, "c", "Upload-Following", "60000") // that file has arrived
}

func TestFullNodeSendsItsUploadsElsewhere(t *testing.T) {
	var free atomic.Int64
	free.Store(100 << 30)
	u := alice(t, coordtest.New(t, coordtest.WithPeers, withFreeSpace(&free)))
	u.AddNode()
	u.AddNode()
	upload := u.begin(10 << 20)
	free.Store(5 << 30)
	if text := u.want(503, "PATCH", upload, "a", "Upload-Offset", "0").Text(); !strings.Contains(text, "upload-away") {
		t.Errorf("the refusal is %s, want the code after which clients begin again at another node", text)
	}
}

func TestExpiry(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		var ahead atomic.Int64
		u := alice(t, coordtest.New(t, coordtest.InMemory, func(c *coordinator.Config) {
			c.WallClock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			c.FileGrace = time.Minute
		}))
		passDays := func(n int) { // in steps that do not count as a jump of the clock
			for range 2 * n {
				ahead.Add(int64(12 * time.Hour))
				time.Sleep(2 * time.Minute)
			}
		}
		forgotten, continued, unused := u.begin(10), u.begin(20), u.begin(1)
		u.patch(204, forgotten, 0, "a")
		u.patch(204, unused, 0, "a")
		passDays(5)
		u.patch(204, continued, 0, "a")
		u.wantUsed(31)
		passDays(4)
		time.Sleep(11 * time.Minute)

		u.want(404, "HEAD", forgotten, "")
		u.want(404, "HEAD", unused, "")
		u.wantOffset(continued, 1)
		if u.wantUsed(20); u.partials() != 1 {
			t.Errorf("%d partial files are on the disk, want only that of the continued upload", u.partials())
		}
	})
}

// goSilent begins a piece, and sends only a part of it, like a laptop that is closed.
func (u user) goSilent(upload string, offset int, part string) {
	conn, err := net.Dial("tcp", strings.TrimPrefix(u.URL, "http://"))
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "PATCH %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Type: %s\r\n"+
		"Upload-Offset: %d\r\nContent-Length: %d\r\n\r\n%s", upload, u.token, userapi.PieceType, offset, len(part)+1, part)
}

func TestAnyNodeContinues(t *testing.T) {
	nodes := coordtest.NewCluster(t, 3)
	first, second, third := alice(t, nodes[0]), alice(t, nodes[1]), alice(t, nodes[2])
	data := string(randomBytes(5 << 20))
	upload := first.begin(len(data))
	second.patch(204, upload, 0, data[:300_001])
	third.patch(409, upload, 0, "x")
	third.patch(460, upload, 300_001, "x", "Upload-Checksum", checksum("y"))

	third.goSilent(upload, 300_001, data[300_001:700_000])
	testenv.WaitFor(t, "the bytes of the silent connection", func() bool {
		return second.want(200, "HEAD", upload, "").Header.Get("Upload-Offset") == "700000"
	})
	second.patch(204, upload, 700_000, data[700_000:])
	job := third.draft(201, reference(upload))

	second.Lead()
	if err := first.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	third.wantInput(job.ID, data)
}

func TestClientBeginsAgainElsewhere(t *testing.T) {
	nodes := coordtest.NewCluster(t, 3)
	data, u := randomBytes(3<<20), alice(t, nodes[0])
	nodes[1].Lead()
	testenv.WaitFor(t, "the first node to know the leader", func() bool { return u.Get(uploadsPath).Status == 200 })
	var notes []string
	var stop sync.Once
	done, err := u.client().Upload(t.Context(), userapi.Upload{FileName: "a", Content: bytes.NewReader(data), Size: 3 << 20},
		userapi.UploadOptions{
			AwayFor: time.Millisecond, Note: func(text string) { notes = append(notes, text) },
			Progress: func(_ string, sent, _ int64) {
				if sent > 2<<20 {
					stop.Do(func() { _ = u.Stop(t.Context()) })
				}
			},
		})
	if err != nil || !strings.Contains(fmt.Sprint(notes), "is still unreachable") {
		t.Fatalf("error %v and the notes %q; want a success, and a note about the coordinator that stays away", err, notes)
	}
	other := alice(t, nodes[2])
	other.wantInput(other.draft(201, reference(done.ID)).ID, string(data))
	other.wantUsed(3 << 20)
}

func TestClientComparesTheHash(t *testing.T) {
	u := alice(t, coordtest.New(t))
	data, c := randomBytes(3<<20), u.client()
	file := userapi.Upload{FileName: "a", Content: bytes.NewReader(data), Size: 3 << 20}
	var notes []string
	for range 2 {
		data[1_500_000]++ // its beginning and end are the same, so it finds the earlier upload
		done, err := c.Upload(t.Context(), file, userapi.UploadOptions{Note: func(text string) { notes = append(notes, text) }})
		if err != nil || done.SHA256 != hashOf(string(data)) {
			t.Fatalf("got %+v and error %v, want the SHA-256 of the file", done, err)
		}
	}
	if len(notes) != 1 || !strings.Contains(notes[0], "Restarting the upload") {
		t.Errorf("the notes are %q, want one that the upload begins again", notes)
	}
}

func TestLargeFileOfSweepAndOfParallelJobs(t *testing.T) {
	testenv.Slow(t)
	u := alice(t, coordtest.New(t))
	data, c := randomBytes(userapi.ResumableFrom), u.client()
	var submits sync.WaitGroup
	for range 3 {
		submits.Go(func() {
			file := userapi.Upload{Input: "input", FileName: "a", Content: bytes.NewReader(data), Size: int64(len(data))}
			if _, err := c.Submit(t.Context(), userapi.Submission{Definition: "probe", Uploads: []userapi.Upload{file}}); err != nil {
				t.Error(err)
			}
		})
	}
	submits.Wait()
	u.wantUsed(int64(len(data)))

	data[0]++
	file := userapi.SweepFile{SHA256: hashOf(string(data)), Size: int64(len(data))}
	if err := c.SendSweepFile(t.Context(), "scan", "b", file, bytes.NewReader(data), userapi.UploadOptions{}); err != nil {
		t.Fatal(err)
	}
	missing, err := c.MissingFiles(t.Context(), "scan", []userapi.SweepFile{file})
	list, listErr := c.Uploads(t.Context(), "")
	if err != nil || listErr != nil || len(missing)+len(list.Uploads) != 0 {
		t.Errorf("missing: %v (%v), uploads: %v (%v); want that the sweep has taken the file", missing, err, list, listErr)
	}
	u.wantUsed(2 * int64(len(data)))
}

// tuspy sends a part of a file, and continues it with a new uploader.
const tuspy = `
import sys
from tusclient.client import TusClient
server, token, path = sys.argv[1:]
client = TusClient(server, headers={"Authorization": "Bearer " + token})
first = client.uploader(path, chunk_size=100_000, metadata={"filename": "cube.fits"}, upload_checksum=True)
first.upload(stop_at=300_000)
second = client.uploader(path, url=first.url, chunk_size=500_000)
assert second.offset == 300_000, second.offset
second.upload()
print(second.url, end="")
`

func TestTuspy(t *testing.T) {
	python := testenv.Python(t)
	u := alice(t, coordtest.New(t))
	data, file := randomBytes(1<<20), filepath.Join(t.TempDir(), "cube")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), python, "-W", "ignore", "-c", tuspy, u.URL+uploadsPath, u.token, file).CombinedOutput()
	if err != nil {
		t.Fatalf("tuspy (Debian: python3-tuspy): %v\n%s", err, out)
	}
	u.wantInput(u.draft(201, string(out)).ID, string(data))
}

// TestUploadEndsWithItsJob: the record has the name of the file, which is a value of the deleted job.
func TestUploadEndsWithItsJob(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		u := alice(t, coordtest.New(t, coordtest.InMemory, func(c *coordinator.Config) { c.FileGrace = time.Minute }))
		ofDeleted, ofOther := u.begin(1), u.begin(1)
		u.patch(204, ofDeleted, 0, "a")
		u.patch(204, ofOther, 0, "b")
		u.draft(201, reference(ofOther))
		u.want(204, "DELETE", "/api/v1/jobs/"+u.draft(201, reference(ofDeleted)).ID, "")
		time.Sleep(5 * time.Minute)
		u.want(404, "DELETE", ofDeleted, "")
		u.wantOffset(ofOther, 1)
	})
}
