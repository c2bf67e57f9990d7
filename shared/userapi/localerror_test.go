package userapi

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"consort/shared/filelist"
)

func TestLocalErrorIsNotRetried(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
	}))
	defer server.Close()
	c, err := New(Config{Server: server.URL, AcceptsOlderServer: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	file := SweepFile{SHA256: filelist.Hash([]byte("abc")), Size: 3}

	held := HeldFiles{Holder: "h", Open: func(filelist.Entry) (filelist.File, error) { return nil, fs.ErrNotExist }}
	err = c.SendFiles(t.Context(), held, []SweepFile{file}, 0, UploadOptions{Outage: time.Second})
	if !errors.Is(err, fs.ErrNotExist) || IsTemporary(err) {
		t.Errorf("the upload of a removed file gives %v, want its own final error", err)
	}
	err = c.UploadSweepFile(t.Context(), "h", file, strings.NewReader("a"), 0)
	if !errors.Is(err, errShorter) || IsTemporary(err) {
		t.Errorf("the upload of a truncated file gives %v, want the final error %q", err, errShorter)
	}
}
