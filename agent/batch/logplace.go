package batch

import (
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"consort/agent/jobfile"
)

// LogPlace is the part of a file that Slurm has opened as a log of a job script.
type LogPlace struct {
	Path       string // empty: the job has not started, or its log is no file
	Start, End int64  // End is negative until the script has ended
	Runs       int    // starts of the script
	LostRuns   int    // those before Slurm last emptied or changed the file
}

// ReadLogPlace returns where the stream "stdout" or "stderr" of the job script in an attempt's folder is.
func ReadLogPlace(dir, stream string) LogPlace {
	place := LogPlace{End: -1}
	for _, run := range readLogNotes(dir, stream+"-start") {
		isAppended := run.path == place.Path && run.size > place.Start
		if !isAppended {
			place.Path = run.path
			place.Start = run.size
			place.LostRuns = place.Runs
		}
		place.Runs++
	}
	for _, end := range readLogNotes(dir, stream+"-end") {
		place.Path = end.path // scripts move their logs
		place.End = end.size
	}
	return place
}

type logNote struct {
	path string
	size int64
}

func readLogNotes(dir, name string) (notes []logNote) {
	for _, entry := range readEntries(dir, name, "\x00") {
		number, path, _ := strings.Cut(entry, " ")
		if size, err := strconv.ParseUint(number, 10, 63); err == nil {
			notes = append(notes, logNote{path, int64(size)})
		}
	}
	return notes
}

// readEntries returns the complete entries of a file to which the wrapper appends at each start.
func readEntries(dir, name, terminator string) []string {
	f, _, err := jobfile.Open(filepath.Dir(dir), filepath.Join(dir, name))
	if err != nil {
		return nil
	}
	defer f.Close()

	data, _ := io.ReadAll(io.LimitReader(f, 1<<20)) // the entries before an error count
	entries := strings.Split(string(data), terminator)
	return entries[:len(entries)-1]
}
