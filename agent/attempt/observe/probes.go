package observe

import (
	"bytes"
	"errors"
	"os"
	"path"

	"consort/agent/batch"
)

// probeSize is too large for a file system to keep the content in the inode, where it cannot be cloned.
const probeSize = 4096

// probes are files that show whether access times tell the truth. The wrapper uses them after the job.
type probes struct {
	Read   markedFile `json:"read"`
	Copied markedFile `json:"copied"`
	Unread markedFile `json:"unread"`
}

func (m *marker) createProbes(dir string) probes {
	_ = m.root.Remove(path.Join(dir, batch.ProbedFile)) // usually there is none
	return probes{
		Read:   m.createProbe(path.Join(dir, batch.ReadProbe)),
		Copied: m.createProbe(path.Join(dir, batch.CopyProbe)),
		Unread: m.createProbe(path.Join(dir, "probe-unread")),
	}
}

func (m *marker) createProbe(p string) markedFile {
	_ = m.root.Remove(p) // of an earlier preparation
	f, err := m.root.OpenFile(p, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return markedFile{}
	}
	_, err = f.Write(bytes.Repeat([]byte("\n"), probeSize))
	if errors.Join(err, f.Close()) != nil {
		return markedFile{}
	}
	return m.mark(File{Path: p})
}

// check returns why an old access time proves nothing, or "". isDisturbed is whether a new one proves nothing either.
func (p probes) check(t *tree) (problem string, isDisturbed bool) {
	isAccessed := map[markedFile]bool{}
	for _, probe := range []markedFile{p.Read, p.Copied, p.Unread} {
		if probe.Before == (state{}) {
			return "the site cannot set access times", true
		}
		after, err := t.stat(probe.Path)
		if err != nil {
			return "the files with which the site tests access times were deleted", true
		}
		isAccessed[probe] = after.Accessed != probe.Before.Accessed
	}

	dir := path.Dir(p.Read.Path)
	_, err := t.stat(path.Join(dir, batch.ProbedFile))
	switch {
	case isAccessed[p.Unread]:
		return "another program at the site, such as a backup, has read the job's files", true
	case err != nil:
		return "the job ended before the site could test access times", false
	case !t.fileSystem().provesUnread(), !t.reportedFileSystem(path.Join(dir, batch.ProbedType)).provesUnread():
		return "the file system is neither local nor NFS, so its access times may miss reads", false
	case !isAccessed[p.Read]:
		return "the file system does not record access times", false
	case !isAccessed[p.Copied]:
		return "the file system copies files without recording an access (reflinks)", false
	}
	return "", false
}
