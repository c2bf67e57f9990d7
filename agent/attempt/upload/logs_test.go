package upload

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"

	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/shared/siteapi"
)

func TestCutLog(t *testing.T) {
	const full = siteapi.MaxLog + 1000
	for _, line := range []string{"123456\n", "1234567"} {
		u := &Uploader{Job: jobtest.New(t), Node: func() string { return "" }}
		path, middle := u.Dir.MetaFile(jobdir.Stdout), bytes.Repeat([]byte(line), 3000)
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		err = errors.Join(second(f.WriteAt([]byte("begin"), 0)), second(f.WriteAt(middle, siteapi.MaxLog/2-10_000)),
			second(f.WriteAt([]byte("end"), full-3)))
		part, errPart := partOfLog(f, full)
		r, errOpen := openPart(u.Dir, path, full, part)
		if err := errors.Join(err, errPart, errOpen); err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		var b bytes.Buffer
		b.Grow(full)
		if n, err := io.Copy(&b, r); err != nil || n != part.size() || n >= siteapi.MaxLog {
			t.Fatalf("read %d bytes, %v; want %d, below the limit", n, err, part.size())
		}

		head, rest, _ := bytes.Cut(b.Bytes(), []byte("--- consort: "))
		said, tail, _ := bytes.Cut(rest, []byte("\n"))
		missing := int64(full - len(head) - len(tail))
		if line == "1234567" {
			missing++ // the line break before the notice is not the code's
		} else if !bytes.HasSuffix(head, []byte(line+line)) || !bytes.HasPrefix(tail, []byte(line)) {
			t.Errorf("the cut is between %q and %q, want whole lines", head[len(head)-10:], tail[:10])
		}
		if !bytes.HasPrefix(said, fmt.Appendf(nil, "%d bytes are missing", missing)) ||
			siteapi.MissingInLog(part.size(), full) != missing {
			t.Errorf("the log says %q, its sizes say %d; want %d", said, siteapi.MissingInLog(part.size(), full), missing)
		}
		if !bytes.HasPrefix(head, []byte("begin")) || !bytes.HasSuffix(tail, []byte("end")) {
			t.Error("the start or the end of the log is missing")
		}
		if _, err := openPart(u.Dir, path, full+1, part); err == nil {
			t.Error("a log that became shorter was opened")
		}
	}

	if got := siteapi.MissingInLog(siteapi.MaxLog, full); got != 1000 {
		t.Errorf("a log that the first agents have cut lacks %d bytes, want 1000", got)
	}
}

func second(_ int, err error) error { return err }
