package state

import (
	"path"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// ScriptSearch finds the jobs of scripts by the files that they have read. The state has no index of these files.
type ScriptSearch interface {
	// ScriptsWith returns the names of the scripts whose jobs can have read a file for which FileMatches is true.
	ScriptsWith(word string) ([]string, error)
	// HasRead reports whether a job has read such a file, or may have.
	HasRead(j *Job, word string) bool
}

// FileMatches reports whether a word of a search is the start of a word in a path, or of a SHA-256.
func FileMatches(word, path, sha string) bool {
	if len(word) >= minIDSearch && strings.HasPrefix(sha, word) {
		return true
	}
	return slices.ContainsFunc(splitWords(path), func(own string) bool { return strings.HasPrefix(own, word) })
}

// findScripts looks up the scripts whose jobs can match each word. scripts may be nil.
func findScripts(scripts ScriptSearch, search []searchWord) (err error) {
	for i := 0; scripts != nil && i < len(search) && err == nil; i++ {
		search[i].scripts, err = scripts.ScriptsWith(search[i].starts[0])
	}
	return err
}

func (s *searchWord) matchesProject(scripts ScriptSearch, j *Job) bool {
	return slices.Contains(s.scripts, j.Definition) && scripts.HasRead(j, s.starts[0])
}

// outputWords returns the words in the names of the first files that a script has written. The rows of a sweep get few
// words, because each word costs two keys.
func (t *tx) outputWords(j *Job) (words []string) {
	if !ids.IsScript(j.Definition) || levelOf(t.batch.meta) < command.LevelFourthRelease {
		return nil
	}
	most := maxLabelWords
	if j.Sweep != "" {
		most = maxResultWords
	}

	first := new(ManifestPart)
	t.get(keyPart(j.Id, j.ResultsEpoch, 0), first)
	for i := 0; i < len(first.Files) && len(words) < most; i++ {
		name, _, _ := strings.Cut(first.Files[i].Path, "?") // wget keeps the keys of a URL in the name
		for _, word := range splitWords(path.Base(name)) {
			words = addWord(words, word)
		}
	}
	return words[:min(len(words), most)]
}
