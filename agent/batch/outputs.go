package batch

import (
	_ "embed"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/jobfile"
	"consort/shared/lazyregexp"
)

// FenceFile lets the wrapper skip the files that the code has not touched. With the sticky bit, the agent promises that
// each change by the code gets a change time after the modification time of this file.
const FenceFile = "fence"

const (
	// refusedFile has the messages about files of the code that could not be written to disk, and then the line "done".
	refusedFile = "refused"
	// unaskedFile exists if the wrapper could not ask all nodes of the job about such files.
	unaskedFile = "unasked"
	// refusalsFile exists if a file server has refused any write of the node while the code ran.
	refusalsFile = "refusals"
)

var (
	//go:embed nodes.sh
	nodesText string
	//go:embed refused.sh
	refusedText string
	//go:embed outputs.sh
	outputsText string
)

// outputsScript returns the part of the wrapper that writes the code's files to disk. Files other than outputs count
// too, because the code may have computed its results from them.
func (p Program) outputsScript() string {
	own := []string{p.WorkDir, p.Stdout, p.Stderr, p.TmpDir, p.Home}
	own = slices.DeleteFunc(own, func(path string) bool { return path == "" })
	return strings.NewReplacer("@REFUSED@", quote(refusedText), "@OWN@", quoteAll(own), "@LINK@", TmpLink).Replace(outputsText)
}

// refusalPrefix matches what sync and dd print before the name of a file.
var refusalPrefix = lazyregexp.New(`^\S*(sync|dd): (error syncing |fsync failed for |closing output file )?`)

// readRefused returns the first file of the code that could not be written to disk, with the reason, or "".
func readRefused(dir string) string {
	data, _, _ := readMarker(dir, refusedFile) // wrappers of older agents write none
	line, _, _ := strings.Cut(string(data), "\n")
	return refusalPrefix.ReplaceAllString(strings.ToValidUTF8(line, "?"), "")
}

// DoubtOfFiles returns why files of the code may be cut although the wrapper has found no refused one, or "".
func DoubtOfFiles(dir string) string {
	switch {
	case hasFile(dir, refusedFile):
		return ""
	case hasFile(dir, refusalsFile):
		return "the file server refused a write by this job or by another job on the same node, perhaps because a " +
			"quota was full. Results may be affected if the code ignored the write error or removed the file"
	case hasFile(dir, unaskedFile):
		return "the site could not check whether the file server accepted the files written on the job's other nodes"
	}
	return ""
}

// SawFullDisk reports whether the wrapper has found the disk full while the code ran, or at its end.
func SawFullDisk(dir string) bool {
	f, info, err := jobfile.OpenCached(filepath.Dir(dir), filepath.Join(dir, StartedFile))
	if err != nil {
		return false
	}
	defer f.Close()
	return info.Mode()&fs.ModeSticky != 0
}
