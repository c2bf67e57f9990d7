package selection

import (
	"cmp"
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

var errTooMany = fmt.Errorf("there are %w; start in a smaller directory, or use --without", filelist.ErrTooMany)

// leave records why a path is left out. The first reason that has a message stays, because it is the most specific one.
func (w *walk) leave(p string, why Reason) {
	if p == w.Stdout && why != Excluded {
		why = Unneeded
	}
	if old := w.leftOut[p]; old != Excluded && old.Message() == "" {
		w.leftOut[p] = why
	}
}

func (w *walk) remark(text, p string) { w.remarks.Add(news.Topic{Text: text}, p) }

func (w *walk) addNames() error {
	for _, name := range w.Names {
		if name.Reason == Matched && w.ignored[name.Path] {
			w.remark("Warning: git ignores these files, but they are uploaded because an argument matches them", name.Path)
		}

		var err error
		switch {
		case name == WorkingDir:
			err = w.addByDefault(".")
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
	return w.add(dir, InWorkingDir, nil)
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
	if len(w.sent) > 2*filelist.MaxFiles || w.ctx.Err() != nil {
		return cmp.Or(w.ctx.Err(), errTooMany)
	}
	info, whyNot := w.inspect(w.Local(p), why.IsNamed(), above)
	if whyNot != 0 {
		w.leave(p, whyNot)
		return nil
	}

	f := File{Info: info, Reason: why}
	if w.sent[p].Reason.IsNamed() {
		f.Reason = Named
	}
	if !project.IsAncestor(p) {
		w.sent[p] = f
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
	isForRows := w.Sweep != "" && project.IsWithin(w.Shown(w.Results), dir)
	for _, e := range content {
		p := path.Join(dir, e.Name())
		if project.IsAncestor(dir) { // it may lead back into the working directory
			p = w.Shown(w.Local(p))
		}
		if job := delivery.UnfinishedJob(e.Name()); (ids.ValidJob(job) || ids.ValidSweep(job)) && dir == "." && w.News != nil {
			w.News.Notef("Warning: only some files of %s have been downloaded. Get the others with: consort run "+
				"--attach %[1]s", job)
		}

		if whyNot := w.whyLeftOut(p, e, why.IsNamed()); whyNot != 0 {
			w.skip(p, whyNot)
			isForRows = isForRows || whyNot == OwnRows || whyNot == OtherRows
			continue
		}
		if e.Type() == fs.ModeSymlink && w.Exists(p) {
			w.remarks.Add(news.Aside("Symbolic links are followed, and their targets are uploaded"), p)
			w.links = append(w.links, p)
		}
		if err := w.add(p, why, above); err != nil {
			return err
		}
		isEmpty = isEmpty && !w.Has(p)
		isForRows = isForRows || e.IsDir() && !w.Has(p)
	}
	if isEmpty && isForRows { // or the first results would change the script
		delete(w.sent, dir)
	}
	return nil
}

// skip leaves a path out, or hands it to the search for extras. An ignored directory is sent without its content,
// because the script may write into it.
func (w *walk) skip(p string, why Reason) {
	if why != Ignored && why != OtherRows {
		w.leave(p, why)
		return
	}
	w.skipped[p] = why

	info, err := os.Stat(w.Local(p))
	switch {
	case why != Ignored || err != nil || !info.IsDir() || w.Has(p):
	case isPackageMetadata(p):
		w.emptyMetadata[p] = File{Info: info, Reason: Parent}
	default:
		w.sent[p] = File{Info: info, Reason: Parent}
	}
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

// askGit adds what git ignores in a folder. If git cannot say that, the user decides.
func (w *walk) askGit(dir string) {
	local := delivery.WithoutLinks(w.Local(dir))
	hasRepository := project.RepositoryOf(local) != ""
	if hasRepository && !w.Exists(dir+"/.git") &&
		project.Git(w.ctx, filepath.Dir(local), "check-ignore", "--quiet", local).Run() == nil {
		hasRepository = false
		w.remark("Warning: git ignores these directories entirely, so only the .gitignore files inside them decide "+
			"what is left out of the upload", dir)
	}

	var listed []string
	var err error
	if hasRepository {
		listed, err = project.ListIgnored(w.ctx, local)
	} else if w.Exists(path.Join(dir, ".gitignore")) {
		listed, err = project.ListWithoutRepository(w.ctx, local)
	}
	w.addIgnored(dir, listed, err)
}

// addIgnored takes an answer of git about a folder.
func (w *walk) addIgnored(dir string, listed []string, err error) {
	if err != nil {
		w.Doubt = fmt.Sprintf("git could not list the files that it ignores (%v)", err)
	}
	for i, p := range listed {
		if !strings.HasSuffix(p, "/") || i+1 == len(listed) || !strings.HasPrefix(listed[i+1], p) { // else only its files are
			w.ignored[path.Join(dir, p)] = true
		}
	}
}
