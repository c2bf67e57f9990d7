package sharing

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"testing"
)

func zipped(start, content string) string {
	b := bytes.NewBufferString(start)
	w := zip.NewWriter(b)
	w.SetOffset(int64(len(start)))
	f, _ := w.Create("a/Main.class")
	_, _ = f.Write([]byte(content))
	_ = w.Close()
	return b.String()
}

func gzipped(content string) string {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	_, _ = w.Write([]byte(content))
	_ = w.Close()
	return b.String()
}

func TestSign(t *testing.T) {
	padding := string(bytes.Repeat([]byte("so that it is compressed "), 50))
	for data, want := range map[string]string{
		"d=/scratch/$SLURM_JOB_ID":                        "JOB_ID",
		"d=/scratch/${SLURM_JOBID}":                       "SLURM_JOBID",
		`os.environ["PBS_JOBID"]`:                         "PBS_JOBID",
		"mkdir /work/$JOB_ID":                             "JOB_ID",
		"cd /tmp/$OAR_JOBID":                              "OAR_JOBID",
		"cd $_CONDOR_SCRATCH_DIR":                         "_CONDOR_SCRATCH_DIR",
		"cp in $SLURM_TMPDIR":                             "SLURM_TMP",
		"n=$(wc -l <$OAR_NODEFILE)":                       "OAR_NODEFILE",
		"\x7fELF\x00not foundSLURM_JOB_IDinvalid":         "JOB_ID",
		zipped("", padding+"SLURM_JOB_ID"):                "JOB_ID",
		zipped("#!/bin/python\n", padding+"SLURM_JOBID"):  "SLURM_JOBID",
		gzipped(zipped("", padding+"PBS_JOBID"+padding)):  "PBS_JOBID",
		gzipped(string(make([]byte, maxUnpacked+1))):      tooLarge,
		"sort in >/tmp/sorted.txt; uniq /tmp/sorted.txt":  "/tmp",
		"mkdir -p /tmp/w\ncd /tmp/w":                      "/tmp",
		`open("/var/tmp/model.npy")`:                      "/tmp",
		"d=/dev/shm/cube\r\n":                             "/dev/shm",
		"cd /tmp; sort >x":                                "/tmp",
		"mkdir -p /tmp/dir/work":                          "/tmp",
		"mkdir -p /tmp/dir/$$ /tmp/a/b.$n; cd /tmp/$$":    "",
		"trap 'pkill -u $USER worker' EXIT":               "pkill",
		"srun -n1 --exact fit &":                          "srun",
		"/usr/bin/srun --gpus-per-task=1 fit":             "srun",
		"torchrun --nproc-per-node $SLURM_GPUS_PER_NODE":  "SLURM_GPUS_PER_",
		"srun -n1 fit\nsort --exact":                      "",
		"":                                                "",
		"srun -c $SLURM_CPUS_PER_TASK fit":                "",
		"echo $CONSORT_JOB $JOBID $SLURM_JOB_NAME":        "",
		"d=${TMPDIR:-/tmp}/x; e=$HOME/tmp/x; f=./tmp/x":   "",
		"a=/tmp/x.$$; b=$(mktemp /tmp/x.XXXXXX)":          "",
		`c=/tmp/$CONSORT_JOB; d="/tmp/x"$$; f"/tmp/x{n}"`: "",
		"\x7fELF\x00 /tmp/x pkill":                        "",
		zipped("", padding):                               "",
		gzipped(padding)[:30]:                             "",
	} {
		if got := SignInProgram([]byte(data)); got != want {
			t.Errorf("Sign(%.70q) = %q, want %q", data, got, want)
		}
	}
}

func FuzzSign(f *testing.F) {
	f.Add([]byte(gzipped(zipped("", "/tmp/x"))))
	f.Fuzz(func(t *testing.T, data []byte) {
		if got, plain := SignInProgram(data), Sign(data); plain != "" && got != plain {
			t.Errorf("%q has the sign %q, but %q as a program", data, plain, got)
		}
	})
}
