package state

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"consort/coordinator/command"
	"consort/shared/usertext"
)

// Limits of the words by which the search finds a job.
const (
	maxWordBytes   = 32 // of longer words, only the first bytes count
	maxLabelWords  = 32
	maxNameWords   = 128 // in the names of all input files; those of a series share most words
	maxResultWords = 8
)

// splitWords returns the words of a text without repetitions: runs of letters and digits. Upper and lower case, and the
// different ways to write the same character in Unicode, give the same words.
func splitWords(text string) []string {
	var words []string
	for _, run := range strings.FieldsFunc(Fold(text), isBetweenWords) {
		for run != "" {
			n := firstWord(run)
			words = addWord(words, usertext.Clip(run[:n], maxWordBytes))
			run = run[n:]
		}
	}
	return words
}

// Fold returns a text in the form in which the search compares it.
func Fold(text string) string { return cases.Fold().String(norm.NFKC.String(text)) }

// firstWord returns the length of the first word in a run of letters. Chinese and Japanese have no spaces between
// words, so each of their characters is a word.
func firstWord(run string) int {
	switch i := strings.IndexFunc(run, isWholeWord); i {
	case -1:
		return len(run)
	case 0:
		_, size := utf8.DecodeRuneInString(run)
		return size
	default:
		return i
	}
}

func isWholeWord(r rune) bool { return unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana) }

func isBetweenWords(r rune) bool {
	return r == unicode.ReplacementChar || !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsMark(r)
}

func addWord(words []string, word string) []string {
	if slices.Contains(words, word) {
		return words
	}
	return append(words, word)
}

// hashDigits is how many digits of a SHA-256 the search compares.
const hashDigits = 16

// hashWord is the word by which a file's SHA-256 is found. It begins with a character that no other word has, so that a
// short search such as "12" does not find hashes.
func hashWord(sha string) string { return "#" + usertext.Clip(sha, hashDigits) }

// labelWords returns the words of a job's label.
func labelWords(label string) []string {
	words := splitWords(label)
	return words[:min(len(words), maxLabelWords)]
}

// inputWords returns the words of a job's input files: of their names, and all of their SHA-256.
func inputWords(inputs []*command.Input) []string {
	var names, hashes []string
	for _, in := range inputs {
		if in.Source == command.Input_PARAMETERS {
			continue
		}
		if in.Sha256 != "" {
			hashes = addWord(hashes, hashWord(in.Sha256))
		}
		for _, word := range splitWords(in.FileName) {
			names = addWord(names, word)
		}
	}
	return slices.Concat(names[:min(len(names), maxNameWords)], hashes)
}

// resultWords returns the words of the results that are one file.
func resultWords(outputs []*command.Output) []string {
	var words []string
	for _, o := range outputs {
		if !o.Collection && o.Sha256 != "" && len(words) < maxResultWords {
			words = addWord(words, hashWord(o.Sha256))
		}
	}
	return words
}

// wordsOf returns all words by which a job is found. Some may be repeated. They come from the record, so that a later
// version with other rules for words removes the same index keys that this one wrote.
func wordsOf(j *Job) []string {
	return slices.Concat(j.LabelWords, j.InputWords, j.ResultWords, j.Former.GetWords())
}
