// Package joblog relates the log of a job to the user's project: it turns the paths of the job's copy into the user's
// own paths, and finds the files that a failed job has lacked.
package joblog

import (
	"bytes"
	"io"
	"path"
	"path/filepath"
	"regexp"

	"consort/cmd/consort/cli/project"
	"consort/shared/lazyregexp"
	"consort/shared/script"
)

// Paths replaces the paths of a job's copy by paths relative to the user's working directory.
type Paths struct {
	dir     project.Dir
	tops    map[string]string // local directories, by their names in the job
	pattern *regexp.Regexp
}

const (
	beforePath = `[\s"'(=]`
	inPath     = `[^\s"':,()\x1b]`
)

// NewPaths is for a job whose uploaded directory is some levels above dir.
func NewPaths(dir project.Dir, uploadedLevels int) *Paths {
	top := dir.Local(project.Up(dir.Levels))
	name := filepath.Base(top)
	return &Paths{
		dir:  dir,
		tops: map[string]string{name: top, script.UnnamedDir: dir.Local(project.Up(uploadedLevels))},
		pattern: regexp.MustCompile(`(^|` + beforePath + `)/` + inPath + `*/` + script.CatchingDirs + `/(` +
			script.UnnamedDir + `|` + regexp.QuoteMeta(name) + `)/(` + inPath + `+)`),
	}
}

// Replace returns a text with the user's paths.
func (p *Paths) Replace(text []byte) []byte {
	if !bytes.Contains(text, []byte(script.CatchingDirs)) {
		return text
	}
	return p.pattern.ReplaceAllFunc(text, func(found []byte) []byte {
		m := p.pattern.FindStringSubmatch(string(found))
		return []byte(m[1] + p.dir.Shown(filepath.Join(p.tops[m[2]], path.Clean(m[3]))))
	})
}

// Writer returns a writer that calls Replace. Close writes the rest, and does not close w.
func (p *Paths) Writer(w io.Writer) io.WriteCloser { return &pathWriter{paths: p, w: w} }

type pathWriter struct {
	paths   *Paths
	w       io.Writer
	pending []byte // a line whose path may continue in the next write
}

var unfinishedPath = lazyregexp.New(`(^|` + beforePath + `)/` + inPath + `*$`)

func (pw *pathWriter) Write(data []byte) (int, error) {
	const longestLine = 4096
	text := append(pw.pending, data...)
	end := bytes.LastIndexAny(text, "\r\n") + 1
	open := text[end:]
	if len(open) > longestLine || !bytes.Contains(open, []byte(script.CatchingDirs)) && !unfinishedPath.Match(open) {
		end = len(text)
	}

	pw.pending = bytes.Clone(text[end:])
	if _, err := pw.w.Write(pw.paths.Replace(text[:end])); err != nil {
		return 0, err
	}
	return len(data), nil
}

func (pw *pathWriter) Close() error {
	_, err := pw.w.Write(pw.paths.Replace(pw.pending))
	return err
}
