package cause

import (
	"cmp"
	"slices"
	"strings"
	"syscall"

	"consort/shared/lazyregexp"
)

// parts is standard error, divided by who wrote it.
type parts struct {
	own     []string       // the lines of the code
	problem string         // why a launcher or container could not start a program
	signal  syscall.Signal // that a shell or launcher has reported after the code's last line
	stopped syscall.Signal // likewise, by a shell, if it may have ended only a helper of the code

	endsWithProblem bool // the code has printed nothing after problem
}

// ofOthers matches lines that programs around the code write.
var ofOthers = lazyregexp.New(`^(?:` + strings.Join([]string{
	`srun: `, `slurmstepd[\w.-]*: `, `\[\d{4}-[\d:.T-]+\] error: +(?:\*\*\* |execve|Detected \d+ oom)`, // Slurm
	`(?:INFO:    |FATAL:   |VERBOSE: )\S`,                                              // Apptainer
	`time="[^"]+" level=\w+ msg=`,                                                      // Podman
	`ch-run\[\d+\]: `,                                                                  // Charliecloud
	`\[[\w.-]+:\d{5,}\] `, `(?:mpirun|mpiexec|prterun): `, `\d+ total process(?:es)? `, // Open MPI
	`\[(?:mpiexec|proxy:[\d:]+)@`, `(?:Abort\(\d+\) on node .*)?application called MPI_Abort`, // MPICH
	`Error termination\. Backtrace:`, `Backtrace for this error:`, `#\d+ +0x[0-9a-f]+ `, ` at \S+:\d+$`, // gfortran
	`Execution halted$`, `Calls: `, // R
	` +at [\w$./<>@-]+\([^()]*\)(?: ~?\[.*\])?$`, ` +\.\.\. \d+ (?:more|common frames omitted)$`, // Java
	`tar: (?:Error is not recoverable|Exiting with failure status|Child returned status)`, // GNU tar
	`Try .* --(?:help|usage)\W+ for more information`,                                     // GNU programs
}, "|") + `)`)

// mpiRule is the line before and after a message of Open MPI, and mpiMessage matches the text between them.
var (
	mpiRule    = strings.Repeat("-", 74)
	mpiMessage = lazyregexp.New(`MPI|mpirun|mpiexec|prterun|ORTE|Primary job|not enough slots`)
)

// cannotStart matches the messages of others that are the cause of a failure, not only its echo.
var cannotStart = lazyregexp.New(
	`^FATAL: |^ch-run\[\d+\]: error|execve\(\)|[Uu]nable to (?:create|allocate|find|launch)|not enough slots`)

// signalReport matches how dash, bash, srun and mpirun say that a signal has ended a program.
var signalReport = lazyregexp.New(
	`^(?:\S+: line \d+: +\d+ |srun: error: \S+ tasks? [\d,-]+: |.* exited on signal \d+ \()?` +
		`(Segmentation fault|Bus error|Illegal instruction|Floating point exception|Aborted|Killed|Terminated|` +
		`CPU time limit exceeded|File size limit exceeded)(?:$| \(core dumped\)|\)\.|  )`)

// signals has the signals by their descriptions in small letters.
var signals = func() map[string]syscall.Signal {
	all := map[string]syscall.Signal{}
	for s := range syscall.Signal(32) {
		all[strings.ToLower(s.String())] = s
	}
	return all
}()

func split(lines []string) (p parts) {
	for i := 0; i < len(lines); i++ {
		line, isOfOthers := lines[i], ofOthers.MatchString(lines[i])
		if text, n := mpiBlock(lines[i:]); n > 0 {
			line, isOfOthers = text, true
			i += n - 1
		}

		switch report := signalReport.FindStringSubmatch(line); {
		case report != nil && isOfOthers: // a launcher ends the other tasks after the first failure
			if s := signals[strings.ToLower(report[1])]; s != syscall.SIGKILL && s != syscall.SIGTERM {
				p.signal = cmp.Or(p.signal, s)
			}
		case line == "Aborted": // by dash after SIGABRT, or by a code that gives up
			if len(p.own) == 0 {
				p.problem = cmp.Or(p.problem, line)
			}
		case report != nil && (report[1] == "Terminated" || report[1] == "Killed"):
			p.stopped = signals[strings.ToLower(report[1])]
		case report != nil:
			p.signal = signals[strings.ToLower(report[1])]
		case isOfOthers && cannotStart.MatchString(line):
			p.problem, p.endsWithProblem = strings.Join(strings.Fields(line), " "), true
		case !isOfOthers && line != "":
			p.own, p.signal, p.stopped, p.endsWithProblem = append(p.own, line), 0, 0, false
		}
	}
	return p
}

// mpiBlock returns the first paragraph of a message of Open MPI at the start of lines, and the number of its lines.
func mpiBlock(lines []string) (text string, n int) {
	if lines[0] != mpiRule {
		return "", 0
	}
	end := slices.Index(lines[1:], mpiRule) + 1
	if end == 0 || !slices.ContainsFunc(lines[1:end], mpiMessage.MatchString) {
		return "", 0
	}
	text = continued(strings.Split(strings.Join(lines[1:end], "\n"), "\n\n"))
	return strings.ReplaceAll(text, "\n", " "), end + 1
}

// lacksPMI matches what Open MPI 4 prints if srun offers it no way to find the other tasks.
var lacksPMI = lazyregexp.New(`OMPI was not built with SLURM's PMI support`)

// LacksPMI reports whether standard error shows that the site's launcher does not suit the code's MPI library.
func LacksPMI(stderr []byte) bool { return lacksPMI.Match(stderr) }

const texProgram = `\b((pdf|xe|lua)?(la)?tex|latexmk|dvipng|dvips|kpsewhich)`

// missingTeX matches the words of shells, make, Python, Matplotlib and TeX itself.
var missingTeX = lazyregexp.New(`(^|[\s'"])` + texProgram + `['"]?(: | )(could not be (found|started)|([Cc]ommand )?not found|No such file)|` +
	`No such file or directory: '` + texProgram + `'|` +
	`LaTeX Error: File .\S+\.sty' not found|I can't find the format file`)

// LacksTeX reports whether the message or the log of a failed code says that TeX, or a part of it, is not installed.
func LacksTeX(message string, stderr []byte) bool {
	return missingTeX.MatchString(message) || missingTeX.MatchString(string(stderr))
}
