package sftpserver

import (
	"fmt"
	"strconv"
	"strings"

	"consort/shared/filelist"
	"consort/shared/ids"
)

// Limits of an uploaded file's path.
const (
	MaxPath  = filelist.MaxPath
	MaxName  = filelist.MaxName
	MaxDepth = filelist.MaxDepth
)

// ErrBadPath is returned for a path that is not allowed. The text before it has the reason.
var ErrBadPath = filelist.ErrBadPath

// CheckPath checks the path of a file below an attempt's folder.
func CheckPath(p string) error { return filelist.CheckPath(p) }

// target is a parsed SFTP path /<job>/<epoch>[/<rel>].
type target struct {
	job   string // "" for the root directory
	epoch uint64 // 0 for the job's directory
	rel   string // "" for the attempt's own directory
}

// parseTarget parses an absolute path from a client. It accepts the root and the directories of jobs too, because
// clients check them before they create files below.
func parseTarget(p string) (target, error) {
	rest, ok := strings.CutPrefix(p, "/")
	if !ok {
		return target{}, fmt.Errorf("want /<job>/<epoch>/<path>: %w", ErrBadPath)
	}
	if rest == "" {
		return target{}, nil
	}

	job, rest, below := strings.Cut(rest, "/")
	if !ids.ValidJob(job) {
		return target{}, fmt.Errorf("the path must be /<job>/<epoch>/<path>, but its first part is not a job id: %w", ErrBadPath)
	}
	if !below {
		return target{job: job}, nil
	}

	number, rel, below := strings.Cut(rest, "/")
	epoch, err := strconv.ParseUint(number, 10, 64)
	if err != nil || epoch == 0 || strconv.FormatUint(epoch, 10) != number {
		return target{}, fmt.Errorf("the path must be /<job>/<epoch>/<path>, but its second part is not an "+
			"attempt number (epoch): %w", ErrBadPath)
	}
	if !below {
		return target{job: job, epoch: epoch}, nil
	}

	if err := CheckPath(rel); err != nil {
		return target{}, err
	}
	return target{job: job, epoch: epoch, rel: rel}, nil
}
