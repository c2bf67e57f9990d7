package ownscript

import (
	"context"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
)

// shellWord matches what can be a relative path in the text of "sh -c".
var shellWord = lazyregexp.New(`[^\s'"()<>|;&=]+`)

// readShellWords treats the words in the text of "sh -c" as named files. The text itself stays as it is.
func (s *Script) readShellWords(context.Context) error {
	i := slices.Index(s.Words, "-c")
	if !s.OnlyNamed || i < 1 || i+1 == len(s.Words) {
		return nil
	}
	if !strings.HasSuffix(s.Words[0], "sh") || s.isFile(s.Words[0]) {
		return nil
	}

	for _, word := range shellWord.FindAllStringSubmatch(s.Words[i+1], -1) {
		p := s.relative(word[0])
		if project.IsAncestor(p) || filelist.IsHidden(p) || !s.dir().IsInProject(p) {
			continue
		}
		if !strings.ContainsAny(word[0], "/.") && !s.isFile(p) { // it may be prose, or the * of a product
			if s.exists(p) {
				s.pass(p, selection.MaybeProse)
			}
			continue
		}
		if err := s.nameArgument(word[0], false); err != nil {
			return err
		}
	}
	return nil
}

// outputDirs returns the directories of the files that a step of a pipeline names.
func (s *Script) outputDirs() (all []string) {
	if !s.OnlyNamed {
		return nil
	}
	for _, p := range s.Origin.Named {
		dirs := slices.Collect(project.WithFolders(path.Dir(p)))
		isShellText := strings.ContainsAny(p, "<>|;&$*?") || slices.Contains(s.Words, "-c") && strings.Contains(p, " ")
		if !isShellText && filelist.CheckPath(s.stored(p)) == nil && !slices.ContainsFunc(dirs, s.isFile) {
			all = append(all, dirs...)
		}
	}
	return all
}
