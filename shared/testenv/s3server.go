package testenv

import (
	"cmp"
	"errors"
	"net/http"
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

// S3Server is a real S3 server on this machine: versitygw, which serves a folder, or MinIO.
type S3Server struct {
	URL        string
	Folder     string // has the objects of the bucket: as files, or with MinIO as folders
	SecretFile string

	t       testing.TB
	address string
	isMinIO bool
	cmd     *exec.Cmd // nil while it is stopped
}

// NewMinIO starts MinIO, from the conda environment that .ci/run creates.
func NewMinIO(t testing.TB) *S3Server {
	t.Helper()
	return newS3Server(t, true)
}

// NewVersityGateway starts versitygw, whose objects are plain files that a test can damage. It leaves the test to
// "make soak", because versitygw has to be compiled.
func NewVersityGateway(t testing.TB) *S3Server {
	t.Helper()
	Soak(t)
	return newS3Server(t, false)
}

func newS3Server(t testing.TB, isMinIO bool) *S3Server {
	t.Helper()
	s := &S3Server{t: t, Folder: filepath.Join(t.TempDir(), S3Bucket), SecretFile: filepath.Join(t.TempDir(), "secret")}
	s.isMinIO = isMinIO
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

func (s *S3Server) command() *exec.Cmd {
	if !s.isMinIO {
		return exec.Command(Need(s.t, "versitygw")[0], "--quiet", "--keep-alive", "--port", s.address,
			"--access", S3AccessKey, "--secret", s3Secret, "posix", filepath.Dir(s.Folder))
	}
	prefix := cmp.Or(os.Getenv("CONSORT_MINIO_PREFIX"), filepath.Join(os.Getenv("HOME"), ".cache/consort/minio"))
	cmd := exec.Command(Need(s.t, filepath.Join(prefix, "bin/minio"))[0], "server", "--quiet", "--address", s.address,
		filepath.Dir(s.Folder))
	cmd.Env = []string{
		"HOME=" + s.t.TempDir(), "MINIO_UPDATE=off", "MINIO_BROWSER=off",
		"MINIO_ROOT_USER=" + S3AccessKey, "MINIO_ROOT_PASSWORD=" + s3Secret,
	}
	return cmd
}

// answers reports whether the server is ready. Before that, MinIO answers 503.
func (s *S3Server) answers() error {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
	answer, err := client.Get(s.URL + "/" + S3Bucket)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusServiceUnavailable {
		return errors.New(answer.Status)
	}
	return nil
}

// Start starts a stopped server, and waits until it answers.
func (s *S3Server) Start() {
	s.t.Helper()
	cmd := s.command()
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.cmd = cmd
	var err error
	if !Poll(time.Minute, func() bool { err = s.answers(); return err == nil }) {
		s.t.Fatalf("the S3 server did not start: %v", err)
	}
}

// Put stores an object. The key must be percent-encoded, because curl signs the URL as it is given.
func (s *S3Server) Put(key, content string) {
	s.t.Helper()
	curl := exec.Command(Need(s.t, "curl")[0], "--silent", "--show-error", "--fail-with-body", "--noproxy", "*",
		"--aws-sigv4", "aws:amz:us-east-1:s3", "--user", S3AccessKey+":"+s3Secret,
		"--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "--request", "PUT", "--data-raw", content,
		s.URL+"/"+S3Bucket+"/"+key)
	if err := run(curl); err != nil {
		s.t.Fatalf("store an object: %v", err)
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
