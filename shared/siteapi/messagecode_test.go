package siteapi

import (
	"slices"
	"testing"

	"consort/shared/ids"
)

// TestFrozenTexts has the words of released programs. If it fails, restore the constant; do not edit the test.
func TestFrozenTexts(t *testing.T) {
	for want, got := range map[string]string{
		"exit code":                       ExitCodeWords,
		"input ":                          AboutInput,
		"too large for this site":         TooLargeHere,
		"size of the job: ":               AboutSize,
		"the job needed more memory than": MemoryPrefix,
		"the job reached its run limit":   RunLimitPrefix,

		"stopped by the code itself, soon after its start": EarlyStop,
		"site X could not provide the software":            SoftwareFailure("X"),

		"input":                   InputNotePrefix,
		"check the results: ":     DoubtNotePrefix,
		"used at its site: ":      ids.OwnNote,
		"written as the standard": UnitsNotePrefix,

		"the script has removed or renamed files, which stay in your folder": RemovedNotePrefix,

		"not delivered, because ":                                     LeftOutNotePrefix,
		"not delivered, because it is a symbolic link to a directory": LinkNotePrefix,

		"the administrator has drained the site": ProblemDrained,
		"its disk is nearly full":                ProblemDiskFull,
		"its work folder":                        ProblemWorkFolder,
		"the agent was stopped":                  AgentStopped,

		"the code ":                  AboutExit,
		"the outputs exceed a limit": SFTPOverLimit,
		"an operator":                ByOperator,
		"Report of consort-agent ":   DoctorReport,
		"an earlier version in OPUS": WithdrawnByImport,

		"Slurm says that a dependency can never be satisfied": NeverSatisfied,

		"programs of strangers in a sandbox without a network": FeatureIsolation,

		"scripts that use what is at X":  FeatureSite("X"),
		"programs that were built for X": FeaturePlatform("X"),
		"the software X":                 FeatureSoftware("X"),
		"X in a container":               FeatureImage("X", ""),
		"X in the image Y":               FeatureImage("X", "Y"),
		"level ":                         FeatureLevelPrefix,
	} {
		if got != want {
			t.Errorf("a frozen text is now %q; released programs need %q", got, want)
		}
	}
}

func TestFailureCode(t *testing.T) {
	for _, c := range []struct{ code, released string }{
		{"input", "input data: status 404"},
		{"input-too-large", "input data: the unpacked files are too large for this site: the limit is 10 bytes"},
		{"job-size", "size of the job: the batch system of site obs would never start the job"},
		{"software", "site obs could not provide the software: no module"},
		{"memory", "the job needed more memory than the 64 MiB it had"},
		{"run-limit", "the job reached its run limit of 1m0s"},
		{"early-stop", "stopped by the code itself, soon after its start, with the same checkpoint as before"},
		{"", "inputs are missing"},
		{"", "the outputs are too large for this site"},
		{"", "site other could not provide the software"},
	} {
		for name, got := range map[string]string{
			"without a code":       FailureCode("", c.released, "obs"),
			"with an unknown code": FailureCode("future", c.released, "obs"),
			"reworded":             FailureCode(c.code, "other words", "obs"),
		} {
			if got != c.code {
				t.Errorf("%q, %s: got the code %q, want %q", c.released, name, got, c.code)
			}
		}
	}
}

func TestNoteCode(t *testing.T) {
	released := map[string]string{
		"input":     "inputs have other names, because theirs are unsafe or taken",
		"doubt":     "check the results: the node ran out of memory",
		"used-site": "used at its site: its owner's home folder",
		"units":     "written as the standard of this format has it: unit Jy",
		"removed":   `the script has removed or renamed files, which stay in your folder: "a"`,
	}
	for code, text := range released {
		reworded := Note{Code: code, Text: "other words"}
		for _, note := range []Note{{Text: text}, {Code: "future", Text: text}, reworded} {
			for asked := range released {
				if got := note.Is(asked); got != (asked == code) {
					t.Errorf("%+v: Is(%q) is %v, want true only for %q", note, asked, got, code)
				}
			}
		}
	}

	if note := (Note{Code: NoteDoubt, Text: released["input"]}); !note.Is(NoteInput) {
		t.Errorf("%+v is public, want it private as in released programs", note)
	}
}

// TestCodesStayWithTheirNotes: an upgraded agent adds a note to those in its journal, which have no codes.
func TestCodesStayWithTheirNotes(t *testing.T) {
	facts := Facts{Notes: []string{"old"}}
	facts.SetNotes(append(facts.CodedNotes(), Note{Code: NoteDoubt, Text: "new"}))

	if want := []string{"", NoteDoubt}; !slices.Equal(facts.NoteCodes, want) {
		t.Errorf("got the codes %q, want %q", facts.NoteCodes, want)
	}
}
