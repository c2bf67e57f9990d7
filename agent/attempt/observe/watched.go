package observe

import (
	"io"
	"os"
	"path"

	"consort/agent/jobfile"
	"consort/agent/readwatch"
	"consort/shared/script"
)

// This file adds the second witness: what the watcher has seen on the compute node.

func (m *Marks) watchList() *readwatch.List {
	paths := []string{m.Probes.Read.Path, m.Probes.Unread.Path}
	for _, f := range m.Files {
		if f.Before != (state{}) {
			paths = append(paths, f.Path)
		}
	}
	return readwatch.NewList(paths)
}

// nextToProbes returns the path of a file in the directory of the probes.
func (m *Marks) nextToProbes(name string) string {
	return path.Join(path.Dir(m.Probes.Read.Path), name)
}

// ListForWatcher tells the watcher which files are marked. Failures show in the Report.
func (m *Marks) ListForWatcher(root *os.Root) {
	if m.Probes.Read.Path == "" || m.Probes.Unread.Path == "" {
		return
	}
	m.IsWatched = m.writeForWatcher(root, readwatch.ListFile, m.watchList().Encode())

	t := newTree(root)
	defer t.close()
	if system := t.fileSystem(); system.allowsFollowing() {
		m.writeForWatcher(root, readwatch.FollowFile, readwatch.EncodeFollowed(uint32(system), m.followedPaths()))
	}
}

// followedPaths begins with a probe, which shows whether the watcher itself changes access times.
func (m *Marks) followedPaths() []string {
	paths := []string{m.Probes.Unread.Path}
	places := newestFirst(m.Files)
	for _, i := range places[:min(len(places), readwatch.MaxFollowed-1)] {
		paths = append(paths, m.Files[i].Path)
	}
	return paths
}

func (m *Marks) writeForWatcher(root *os.Root, name string, data []byte) (isCreated bool) {
	p := m.nextToProbes(name)
	_ = root.Remove(p) // of an earlier preparation
	f, err := root.OpenFile(p, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return false
	}
	defer f.Close()

	_, _ = f.Write(data) // the report of a shorter list has the wrong length
	return true
}

// watched returns the watcher's report, or else why there is none that can be trusted.
func (m *Marks) watched(root *os.Root, job Job) (_ *readwatch.Report, problem string) {
	switch {
	case !m.IsWatched:
		return nil, "the job had several nodes, or no watcher"
	case job.WasRequeued:
		return nil, "the watcher has seen only the last run of the requeued job"
	}

	list := m.watchList()
	var data []byte
	if f, _, err := jobfile.OpenIn(root, m.nextToProbes(readwatch.ReportFile)); err == nil {
		defer f.Close()
		data, _ = io.ReadAll(io.LimitReader(f, list.ReportSize())) // a part is no valid report
	}

	report, problem := list.ParseReport(data)
	switch {
	case report == nil:
		return nil, problem
	case report.Use(m.Probes.Read.Path) != readwatch.Read:
		return nil, "inotify does not report the files that are opened on this file system"
	case report.Use(m.Probes.Unread.Path) != readwatch.Unopened:
		return nil, "another program on the node has opened the job's files"
	}
	return report, ""
}

// useOf returns Unknown if the job had no watcher.
func (o *observer) useOf(f markedFile) readwatch.Use {
	if o.watched == nil {
		return readwatch.Unknown
	}
	return o.watched.Use(f.Path)
}

// clearsOnNode reports whether the watcher stands in for access times, and nobody has opened the given file.
func (o *observer) clearsOnNode(f markedFile) bool {
	return o.problem != "" && o.useOf(f) == readwatch.Unopened
}

// addWatched raises what the times say about a file by the opens that the watcher has seen.
func (o *observer) addWatched(f markedFile, byTimes script.Access) script.Access {
	use := o.useOf(f)
	if byTimes == script.Read || use != readwatch.Read && use != readwatch.Opened {
		return byTimes
	}
	after, err := o.stat(f.Path)
	if err != nil {
		return byTimes
	}

	isUnchanged := after.Inode == f.Before.Inode && after.Modified == f.Before.Modified && after.Size == f.Before.Size
	switch {
	case isUnchanged: // Fortran also opens its inputs for writing
	case use == readwatch.Opened, o.hasPeeked(after):
		return byTimes
	}
	// If the witnesses disagree, the job has read with O_NOATIME, or has only tested whether it can open the file.
	return readIf(byTimes == script.MaybeRead)
}

// hasPeeked reports whether the agent has opened a file while the job was writing it. The watcher cannot tell who opens.
func (o *observer) hasPeeked(file state) bool {
	if o.job.OwnReads == nil {
		return false
	}
	_, found := o.job.OwnReads()[file.Inode]
	return found
}
