// Scratch adds a line to a file in the scratch folder of its batch job, and prints the file.
// Usage: scratch FOLDER LINE
package main

import (
	"cmp"
	"os"
)

func main() {
	dir := os.Args[1] + "/compiled-" + cmp.Or(os.Getenv("SLURM_JOB_ID"), os.Getenv("CONSORT_JOB"))
	text, _ := os.ReadFile(dir + "/lines") // the first run finds none
	text = append(text, os.Args[2]+"\n"...)
	if os.MkdirAll(dir, 0o700) != nil || os.WriteFile(dir+"/lines", text, 0o600) != nil {
		os.Exit(1)
	}
	if _, err := os.Stdout.Write(text); err != nil {
		os.Exit(1)
	}
}
