package testenv

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// The only key and the only bucket of an S3Server.
const (
	S3AccessKey = "consort"
	S3Bucket    = "files"
	s3Secret    = "a/secret+for/tests"
)

// S3Server is a real S3 server on this machine: versitygw, which serves a folder.
type S3Server struct {
	URL        string
	Folder     string // has the objects of the bucket as files
	SecretFile string

	t       testing.TB
	address string
	cmd     *exec.Cmd // nil while it is stopped
}

// NewS3Server starts an S3Server.
func NewS3Server(t testing.TB) *S3Server {
	t.Helper()
	s := &S3Server{t: t, Folder: filepath.Join(t.TempDir(), S3Bucket), SecretFile: filepath.Join(t.TempDir(), "secret")}
	s.address = ReservePort(t, "127.0.0.83").String()
	s.URL = "http://" + s.address
	for _, err := range []error{os.Mkdir(s.Folder, 0o700), os.WriteFile(s.SecretFile, []byte(s3Secret+"\n"), 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(s.Stop)
	s.Start()
	return s
}

// Start starts a stopped server, and waits until it listens.
func (s *S3Server) Start() {
	s.t.Helper()
	cmd := exec.Command(Need(s.t, "versitygw")[0], "--quiet", "--keep-alive", "--port", s.address,
		"--access", S3AccessKey, "--secret", s3Secret, "posix", filepath.Dir(s.Folder))
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.cmd = cmd
	for begun, tick := time.Now(), time.Tick(20*time.Millisecond); ; <-tick {
		c, err := net.Dial("tcp", s.address)
		if err == nil {
			c.Close()
			return
		}
		if time.Since(begun) > time.Minute {
			s.t.Fatalf("the S3 server did not start: %v", err)
		}
	}
}

// Stop kills the server.
func (s *S3Server) Stop() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill()
		_ = s.cmd.Wait()
		s.cmd = nil
	}
}
