package jobdir

import (
	"encoding/json"
	"io"

	"consort/agent/batch"
	"consort/agent/jobfile"
)

// MaxSearched is how many bytes at the end of a log are searched for the cause of a failure.
const MaxSearched = 256 << 10

// maxOwnBytes is how many bytes ReadOwn reads.
const maxOwnBytes = 256 << 20

// ReadStart reads the first bytes of a file in meta/, which is the agent's or that of an ended job. It returns nothing
// if the file cannot be read.
func (dir Dir) ReadStart(name string, most int64) []byte {
	f, _, err := jobfile.OpenCached(string(dir), dir.MetaFile(name))
	if err != nil {
		return nil
	}
	defer f.Close()
	return readSection(f, 0, most)
}

// ReadEnd reads the last bytes of a file in meta/, but none before an offset.
func (dir Dir) ReadEnd(name string, offset, most int64) []byte {
	f, size, err := dir.Open(dir.MetaFile(name))
	if err != nil {
		return nil
	}
	defer f.Close()

	if offset > size { // the code has emptied the file
		offset = 0
	}
	return readSection(f, max(offset, size-most), most)
}

func readSection(f io.ReaderAt, start, most int64) []byte {
	data, err := io.ReadAll(io.NewSectionReader(f, start, most))
	if err != nil {
		return nil
	}
	return data
}

// ErrorLog returns the name of the log that has the code's standard error.
func (dir Dir) ErrorLog() string {
	errorPath := batch.ReadLogPlace(dir.Meta(), Stderr).Path
	if errorPath != "" && errorPath == batch.ReadLogPlace(dir.Meta(), Stdout).Path {
		return Stdout
	}
	return Stderr
}

// EndOfErrors returns the end of that log.
func (dir Dir) EndOfErrors() []byte { return dir.ReadEnd(dir.ErrorLog(), 0, MaxSearched) }

// WriteOwn stores a value in own/.
func (dir Dir) WriteOwn(name string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return dir.Write(dir.OwnFile(name), data)
}

// ReadOwn is the reverse of WriteOwn.
func (dir Dir) ReadOwn(name string, into any) error {
	f, _, err := dir.Open(dir.OwnFile(name))
	if err != nil {
		return err
	}
	defer f.Close()
	return json.NewDecoder(io.LimitReader(f, maxOwnBytes)).Decode(into)
}
