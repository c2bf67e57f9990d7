package cli

import "github.com/spf13/cobra"

// rootHelp is the beginning of "consort --help". The lists of commands follow it.
const rootHelp = `Consort runs analysis and simulation codes on the clusters of several observatories, and records where every
result comes from.

You want to:
  log in                        consort login https://consort.example.org
  run your own script           consort run fit.py data.fits
  see which codes you can run   consort definition ls
  run a code                    consort job submit periodogram -f series=@sunspots.csv --wait -d out
  run it for many files         consort sweep submit periodogram --name all --each series=@'*.csv'
  see your jobs                 consort job ls
  learn why a job waits         consort job why j01ke5nz
  download its results          consort job results get j01ke5nz -d out
  see where they come from      consort prov show j01ke5nz

To name a job, use its id, a unique prefix of its id, or its URL.
Your server has the manual at /help.`

// rootHelpEnd follows the lists of commands and flags.
const rootHelpEnd = `Environment variables, used where the flag is not given:
  CONSORT_SERVER      as --server
  CONSORT_TOKEN       as --token
  CONSORT_TOKEN_FILE  as --token-file
  HTTPS_PROXY, NO_PROXY

Data goes to standard output, messages go to standard error.

Exit status, except for "consort run":
  0    done
  1    the command failed
  2    wrong usage
  3    the job ended in ERROR
  4    the job was aborted
  5    time-out while waiting
  6    not logged in, or not permitted
  7    the server cannot be reached
  8    the data directory of a running coordinator is gone
  130  interrupted`

// GroupServe is the group of commands in the help that run a server.
const GroupServe = "serve"

// addGroup adds commands that the help lists below one title. Groups appear in the order of the calls.
func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = id
		root.AddCommand(cmd)
	}
}

// addHelpEnd appends rootHelpEnd to the help of root. A usage template would be slower than cobra's own function.
func addHelpEnd(root *cobra.Command) {
	usage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		if err := usage(cmd); err != nil {
			return err
		}
		if !cmd.HasParent() {
			cmd.Print("\n" + rootHelpEnd + "\n")
		}
		return nil
	})
}
