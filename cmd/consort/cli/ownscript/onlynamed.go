package ownscript

import (
	"context"
	"os"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
)

// shellWord matches what can be a relative path in the text of "sh -c".
var shellWord = lazyregexp.New(`[^\s'"()<>|;&=]+`)

// addShellWords treats the words in the text of "sh -c" as named files. The text itself stays as it is.
func (s *Script) addShellWords(ctx context.Context) error {
	i := slices.Index(s.Words, "-c")
	if !s.OnlyNamed || i < 1 || i+1 == len(s.Words) {
		return nil
	}
	if !strings.HasSuffix(s.Words[0], "sh") || s.isFile(s.Words[0]) {
		return nil
	}

	for _, word := range shellWord.FindAllStringSubmatch(s.Words[i+1], -1) {
		p := s.relative(word[0])
		if project.IsAncestor(p) || project.IsHidden(p) || !s.isWithinProject(p) {
			continue
		}
		if !strings.ContainsAny(word[0], "/.") && !s.isFile(p) { // it may be prose, or the * of a product
			if s.exists(p) {
				s.note(notSent+", because this word in the shell command may not be a path; if it is a "+
					"directory that the job needs, write a / after its name", p)
			}
			continue
		}
		if err := s.addArgument(ctx, word[0], false); err != nil {
			return err
		}
	}
	return nil
}

// addOutputDirs gives a step of a pipeline the directories of the files that it names, even if they do not exist here.
// They come back only if the job writes into them.
func (s *Script) addOutputDirs(context.Context) error {
	if !s.OnlyNamed {
		return nil
	}
	anyDir, err := os.Stat(s.Origin.Here)
	if err != nil {
		return err
	}

	for _, p := range s.Origin.Named {
		dirs := slices.Collect(project.WithFolders(path.Dir(p)))
		isShellText := strings.ContainsAny(p, "<>|;&$*?") || slices.Contains(s.Words, "-c") && strings.Contains(p, " ")
		if isShellText || filelist.CheckPath(s.stored(p)) != nil || slices.ContainsFunc(dirs, s.isFile) {
			continue
		}
		for _, dir := range dirs {
			if s.files[dir] == nil {
				s.files[dir] = &file{info: anyDir, isCreated: true}
			}
		}
	}
	return nil
}
