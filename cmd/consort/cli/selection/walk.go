package selection

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/ids"
)

// leave records why a path is left out. The first reason that has a message stays, because it is the most specific one.
func (w *walk) leave(p string, why Reason) {
	if p == w.Stdout && why != Excluded {
		why = Unneeded
	}
	if why == OtherRows {
		p = path.Dir(p)
	}
	if old := w.leftOut[p]; old != Excluded && old.Message() == "" {
		w.leftOut[p] = why
	}
}

func (w *walk) remark(text, p string) { w.remarks.Add(news.Topic{Text: text}, p) }

func (w *walk) addNames() error {
	if w.OnlyNamed && w.declinedPatterns() != nil {
		w.askGit(project.Up(w.Levels))
	}
	for _, name := range w.Names {
		if as := w.ignored[gitName(w.Local(name.Path))]; name.Reason == Matched && as.path != "" {
			w.inArguments = append(w.inArguments, &skippedPath{path: name.Path, as: as})
		}

		var err error
		switch {
		case name == WorkingDir && w.OnlyNamed:
			err = w.addByDefault(".")
		case name == WorkingDir:
			w.askGit(project.Up(w.Levels))
			err = w.add(".", InWorkingDir, nil)
		case name.Reason.IsSent():
			err = w.addNamed(name.Path, name.Reason)
		default:
			w.leave(name.Path, name.Reason)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addRows adds the files of rows. What the command also names is for all rows.
func (w *walk) addRows() error {
	isForAll := maps.Clone(w.visited)
	isOfRow := map[string]bool{}
	for _, p := range w.Rows {
		isOfRow[p] = true
		if err := w.addNamed(p, Named); err != nil {
			return err
		}
	}
	if len(w.Rows) == 0 {
		return nil
	}

	for p, f := range w.sent {
		parts := slices.Collect(project.WithFolders(p))
		if hasAny(isOfRow, parts) && !hasAny(isForAll, parts) {
			f.Reason = OfRow
			w.sent[p] = f
		}
	}
	return nil
}

func hasAny(set map[string]bool, paths []string) bool {
	return slices.ContainsFunc(paths, func(p string) bool { return set[p] })
}

// addOutputDirs adds directories that come back only if the job writes into them.
func (w *walk) addOutputDirs() error {
	anyDir, err := os.Stat(w.Here)
	if err != nil {
		return err
	}
	for _, dir := range w.OutputDirs {
		if !w.Has(dir) {
			w.sent[dir] = File{Info: anyDir, Reason: Created}
		}
	}
	return nil
}

// addByDefault adds a directory without the files that git ignores.
func (w *walk) addByDefault(dir string) error {
	w.askGit(dir)
	if project.LevelsUp(dir) > 0 {
		w.addParents(dir, Place)
		return w.add(dir, Elsewhere, nil)
	}
	return w.add(dir, InWorkingDir, nil)
}

// addRestOfProject adds what is outside the working directory.
func (w *walk) addRestOfProject() error {
	var above []fs.FileInfo
	for level := w.Levels; level > 0 && !w.OnlyNamed; level-- {
		info, err := os.Stat(w.Local(project.Up(level)))
		if err != nil {
			return err
		}
		above = append(above, info)
		if err := w.addContent(project.Up(level), Elsewhere, above); err != nil {
			return err
		}
	}
	return nil
}

// addExtra adds a path and its directories, unless the job gets them anyway.
func (w *walk) addExtra(p string, f File) {
	if !w.Has(p) {
		w.sent[p] = f
		w.addParents(p, Place)
	}
}

// addNamed adds a path with all its content.
func (w *walk) addNamed(p string, why Reason) error {
	if w.visited[p] {
		return nil
	}
	w.visited[p] = true
	w.addParents(p, Parent)
	if !w.Exists(p) {
		return nil
	}

	for _, suffix := range delivery.JournalSuffixes { // they can have the newest rows of a database
		if !w.IsFile(p+suffix) || w.exclude(p+suffix) {
			continue
		}
		if err := w.add(p+suffix, InWorkingDir, nil); err != nil {
			return err
		}
	}
	return w.add(p, why, nil)
}

// exclude leaves a path out if --without matches it, and reports that.
func (w *walk) exclude(p string) bool {
	isExcluded := w.Excludes(w.Without, p)
	if isExcluded {
		w.leave(p, Excluded)
	}
	return isExcluded
}

func (w *walk) addParents(p string, why Reason) {
	for dir := range project.WithFolders(path.Dir(p)) {
		if w.Has(dir) && why == Place {
			return
		}
		if info, err := os.Stat(w.Local(dir)); err == nil && info.IsDir() && !w.Has(dir) {
			w.sent[dir] = File{Info: info, Reason: why}
		}
	}
}

// add adds a file, or a directory with its content. Links are followed. above has the directories in which it is.
func (w *walk) add(p string, why Reason, above []fs.FileInfo) error {
	switch {
	case w.ctx.Err() != nil:
		return w.ctx.Err()
	case len(w.sent) > 2*filelist.MaxFiles:
		return w.errTooMany()
	case w.sent[p].Reason.IsNamed() && !why.IsNamed():
		return nil
	}
	info, whyNot := w.inspect(w.Local(p), why.IsNamed(), above)
	switch {
	case whyNot != 0 || why.IsNamed():
	case why == Admitted || w.Sweep == "" && w.isInResults(p):
		if w.whyKeptBack(w.Local(p)) == OwnOutput {
			whyNot = OwnOutput
		}
	}
	if whyNot != 0 {
		w.leave(p, whyNot)
		return w.checkAnnex(p)
	}

	switch {
	case project.IsAncestor(p):
	case w.sent[p].Reason.IsNamed():
		w.sent[p] = File{Info: info, Reason: Named}
	case !w.Has(p) || !why.IsExtra():
		w.sent[p] = File{Info: info, Reason: why}
	}
	if !info.IsDir() {
		return nil
	}
	if p != "." && !why.IsNamed() && (w.Exists(p+"/.git") || project.IsLink(w.Local(p))) {
		w.askGit(p)
	}
	return w.addContent(p, why, append(above, info))
}

func (w *walk) addContent(dir string, why Reason, above []fs.FileInfo) error {
	content, err := os.ReadDir(w.Local(dir))
	if errors.Is(err, fs.ErrNotExist) && !why.IsNamed() {
		delete(w.sent, dir)
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w; leave it out with --without", err)
	}

	isEmpty := true
	isForResults := w.Sweep != "" && project.IsWithin(w.Shown(w.Results), dir) ||
		w.Sweep == "" && w.isInResults(dir) && !why.IsNamed()
	for _, e := range content {
		p := path.Join(dir, e.Name())
		if project.IsAncestor(dir) { // it may lead back into the working directory
			p = w.Shown(w.Local(p))
		}
		if job := delivery.UnfinishedJob(e.Name()); (ids.ValidJob(job) || ids.ValidSweep(job)) && dir == "." && w.News != nil {
			w.News.Notef("Warning: only some files of %s have been downloaded. Get the others with: consort run "+
				"--attach %[1]s", job)
		}

		if project.IsAncestor(p) && !why.IsNamed() { // each of them has its own walk
			continue
		}
		if whyNot := w.whyLeftOut(p, e, why.IsNamed()); whyNot != 0 {
			w.leave(p, whyNot)
			isForResults = isForResults || whyNot == OwnRows || whyNot == OtherRows
			continue
		}
		met := skippedPath{path: p, entry: e, as: w.ignoredAs(p, e.Type() == fs.ModeSymlink)}
		switch {
		case met.as.path == "", why == With, w.isJournalOfSent(p, e):
		case why.IsNamed():
			w.inArguments = append(w.inArguments, new(met))
		default:
			met.above = slices.Clone(above)
			w.skip(new(met))
			isEmpty = isEmpty && !w.Has(p)
			continue
		}

		if err := w.addEntry(p, e, why, above); err != nil {
			return err
		}
		isEmpty = isEmpty && !w.Has(p)
		isForResults = isForResults || e.IsDir() && !w.Has(p)
	}
	if isEmpty && isForResults { // or the first results would change the script
		delete(w.sent, dir)
	}
	return nil
}

func (w *walk) isJournalOfSent(p string, e fs.DirEntry) bool {
	return !e.IsDir() && w.Has(delivery.DatabaseOf(p))
}

// addEntry is add for an entry of a directory.
func (w *walk) addEntry(p string, e fs.DirEntry, why Reason, above []fs.FileInfo) error {
	if err := checkName(p); err != nil {
		return err
	}
	if e.Type() == fs.ModeSymlink && w.Exists(p) {
		w.remarks.Add(news.Aside("Symbolic links are followed, and their targets are uploaded"), p)
		w.links = append(w.links, p)
	}
	if w.Sweep != "" && why == InWorkingDir && e.IsDir() && w.isRow(p) { // a stored sweep continues without it
		why = Produced
	}
	return w.add(p, why, above)
}

// checkAnnex refuses a broken link that stands for a file of git-annex, as a pointer does in Git LFS.
func (w *walk) checkAnnex(p string) error {
	target, _ := os.Readlink(w.Local(p)) // most paths are no links
	if strings.Contains(filepath.ToSlash(target), ".git/annex/") && !w.Exists(p) {
		return fmt.Errorf("git-annex has not fetched the content of %s; run \"git annex get\", or leave such files out "+
			"with --without", p)
	}
	return nil
}

var separateCopies = news.Topic{
	Text:    "The job gets a link and its target as separate copies, so changing one does not change the other",
	IsAside: true,
}

// checkLinks looks for the ways in which the copy of a link's target differs from the link.
func (w *walk) checkLinks() {
	for _, p := range w.links {
		if target := w.Shown(delivery.WithoutLinks(w.Local(p))); w.Has(target) {
			w.remarks.Add(separateCopies, p+" and "+target)
		}
	}
}
