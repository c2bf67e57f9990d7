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
