package cause

import "testing"

func TestLacksPMI(t *testing.T) {
	const openMPI4 = `The application appears to have been direct launched using "srun",
but OMPI was not built with SLURM's PMI support and therefore cannot
execute.`
	if !LacksPMI([]byte(openMPI4)) || LacksPMI([]byte("*** An error occurred in MPI_Init_thread")) {
		t.Error("want that only the message about srun counts as a fault of the site")
	}
}

func TestMergedLog(t *testing.T) {
	for log, want := range map[string]string{
		"Writing field a: done\n":                                  "the code ended with exit code 3",
		"cat: ics.h5: No such file or directory\nended at 10:00\n": "cat: ics.h5: No such file or directory",
	} {
		if got := (Exit{Status: 3, Stderr: []byte(log), IsMerged: true}).Message(); got != want {
			t.Errorf("the cause in %q is %q, want %q", log, got, want)
		}
	}
}
