package backupfile

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

var sumOfText = fmt.Sprintf("%x", sha256.Sum256([]byte("text")))

func example(t *testing.T, state string) []byte {
	var file bytes.Buffer
	w, err := NewWriter(&file, Header{Cluster: "c1"}, strings.NewReader(state))
	if err != nil {
		t.Fatal(err)
	}
	w.CountMissing()
	if err := errors.Join(w.KeepAlive(), w.AddFile(sumOfText, 4, strings.NewReader("text")), w.Finish()); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestWriteAndRead(t *testing.T) {
	state := strings.Repeat("state", statePartSize/2)
	r, err := NewReader(bytes.NewReader(example(t, state)))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r.State()); err != nil || string(got) != state {
		t.Errorf("the state has %d of %d bytes: %v", len(got), len(state), err)
	}
	files := map[string][]byte{}
	summary, err := r.Files(func(sum string, _ int64, content io.Reader) (err error) {
		files[sum], err = io.ReadAll(content)
		return err
	})
	want := Summary{Cluster: "c1", Files: 1, Bytes: 4, Missing: 1}
	if err != nil || string(files[sumOfText]) != "text" || summary != want {
		t.Errorf("%q, %+v, %v", files, summary, err)
	}
}

func TestEveryDamageIsFound(t *testing.T) {
	file := example(t, "state")
	for i := range bytes.TrimRight(file, "\x00") { // tar adds zeros at the end
		if _, err := Check(bytes.NewReader(file[:i])); err == nil {
			t.Fatalf("the first %d bytes are accepted", i)
		}
		file[i] ^= 1
		if _, err := Check(bytes.NewReader(file)); err == nil {
			t.Fatalf("a change of byte %d is accepted", i)
		}
		file[i] ^= 1
	}
}

func TestDamagedFileIsNotAdded(t *testing.T) {
	w, _ := NewWriter(io.Discard, Header{}, strings.NewReader("state"))
	want := "file " + sumOfText + " is damaged"
	if err := w.AddFile(sumOfText, 4, strings.NewReader("test")); err == nil || err.Error() != want {
		t.Errorf("got the error %v, want %q", err, want)
	}
}
