package scripttest

import "testing"

func TestRunInPlace(t *testing.T) {
	u := atOwnDev(t)
	u.ok(`mkdir ~/sim; cd ~/sim; echo old >par; echo big >snapshot
		printf '#!/bin/sh\ncat par; basename $PWD; echo run >>runs; echo {\\"n\\": 7} >values.json\n' >go.sh`)
	const there = "consort run --chdir local:~/sim "

	u.ok("echo new >par; "+there+"go.sh par; ls", "old\nsim", "name them with --with: par", "!Uploading", "!runs\n", "!values.json")
	u.ok(there+"--with par -o json go.sh", "new\nsim", "previous versions", "the job ran in place", `"value": 7`, `"directory": "~/sim"`)
	u.ok("cd ~/sim; cat .consort-replaced/*/par runs snapshot", "old\nrun\nrun\nbig")
	u.ok(`cd ~/sim; touch -d 2020-01-01 par; cd -; `+there+"--with par true; date -r ~/sim/par +%Y", "2020", "!previous")

	// The script of the site has its #SBATCH lines, and a job script of this machine is not put there.
	u.ok(`printf '#!/bin/sh\n#SBATCH -t 3 -o %%x.log\necho theirs $1\n' >~/sim/job
		consort sbatch -W local:~/sim/job 1; cat ~/sim/job.log`, "Submitted batch job j", "theirs 1")
	u.ok("sed s/theirs/mine/ ~/sim/job >job; "+there+"job 2; cat ~/sim/job", "time limit of 3", "mine 2", "echo theirs")

	// The results of another job stay outside the directory.
	u.ok(`j=$(consort run --detach sh -c 'echo made >m'); `+there+`cat consort:$j/files/m; ls ~/sim`, "made", "!consort-inputs")

	u.ok(`printf '#!/bin/sh\n#SBATCH -t 1 -o /dev/null --chdir=/.\npwd >~/seen' >~/sim/top; consort sbatch -W local:~/sim/top; cat ~/seen`,
		"\n/\n", "!Uploading")
	u.ok("echo key >mine; install -m 644 /dev/null ~/sim/mine; chmod 700 mine; "+there+"--with mine sh -c 'stat -c %a mine; echo >mine'", "\n700", "were changed at the site")

	u.want(125, "consort run --chdir local:~/none true", "there is no directory")
	u.want(125, there+"-d out true", "-d and --fetch cannot be used")
	u.want(125, "echo true >own.sh; "+there+"own.sh", "--with own.sh")
	u.want(125, "touch ../above; "+there+"--with ../above true", "inside the working directory")
	u.want(125, "ln -s snapshot ~/sim/link; echo x >link; "+there+"--with link true", "is a symbolic link")
	u.want(125, "consort run -d afterok:1 true", "--after")
}

func TestArrayInPlace(t *testing.T) {
	u := atOwnDev(t)
	u.ok(`cat >job <<'END'
#!/bin/sh -e
#SBATCH -t 3 --mem=100 --array=1-5:2%1
echo $SLURM_ARRAY_TASK_ID >>runs
[ $SLURM_ARRAY_TASK_ID != 3 -o -e fixed ]
echo "{\"square\": $((SLURM_ARRAY_TASK_ID * SLURM_ARRAY_TASK_ID))}" >$CONSORT_VALUES
END`)
	runs := func(want string) { u.Helper(); u.ok("echo runs $(cat runs).", "runs "+want+".") }

	u.want(1, "consort sbatch --name a --wait job", "consort sweep retry a", "!Uploading")
	runs("1 3 5")
	u.ok("consort sweep retry a; ! consort run --attach a; ! consort sbatch --name a --wait job", "!earlier version")
	runs("1 3 5 3 3")
	u.ok("sed -i s/fixed/job/ job; consort sbatch --name a --only-failed -W job; consort sweep table a", "25", "9")
	u.ok(`consort sbatch --name a -W job; [ $(ls slurm-*_?.out | cut -d_ -f1 | uniq | wc -l) = 1 ]`)
	runs("1 3 5 3 3 3")

	u.ok(`rm runs; a=$(consort sbatch --parsable --name a --again job)
		consort sbatch -W -t 1 -d afterok:$a --wrap 'echo last >>runs'`)
	runs("1 3 5 last")
	u.want(1, "consort sbatch --name typo --only-failed job", "there is no sweep typo")
	u.want(1, "consort sweep rm a; consort sbatch --name a job", "add --again")

	// Only a command that names a file puts it there again.
	const edit = "! consort run --name b --array 1 --chdir local:~/b --with par sh -c 'cat par >>read; false'"
	u.ok("mkdir ~/b; echo A >par; "+edit+"; echo B >~/b/par; ! consort sweep retry b --wait; "+edit+"; cat ~/b/read", "A\nB\nA")
	u.ok("(echo C; seq 200000) >par; consort run --chdir local:~/b --with par true; ! consort sweep retry b --wait; cat ~/b/read",
		"another job's --with has replaced", "!\nC")
	u.ok(`a=$(consort sbatch --parsable -t1 -a1 --wrap 'test -e ready')
		! consort sbatch -Wt1 -d afterok:${a#*-} --wrap 'touch next'; [ ! -e next ]; touch ready; consort sweep retry $a`)
	u.until("[ -e next ]")
	u.ok(`! consort sbatch -Wt1 --name c -a1,2 --wrap 'ls mended'; touch mended
		! consort sbatch -Wt1 --name c -a1 --only-failed --wrap 'ls mended'; consort sweep retry c --wait`)
	u.want(1, "consort sbatch -a1 --wrap 'sbatch -d afterok:$SLURM_ARRAY_JOB_ID next'", "would not wait")
	u.want(1, "consort sbatch --name 2024 job", "must contain a letter")
	u.want(3, "consort sbatch -Wt1 -a 1,3,2 --wrap 'exit $SLURM_ARRAY_TASK_ID'")
	u.ok(`printf '#!/bin/sh\necho $A $B $C.' | A=1 C=3 consort sbatch -Wt1 -o log --export=ALL,A,B=2; cat log`, "1 2 .", "shell: C")
}

func TestArrayInCopies(t *testing.T) {
	u := atDev(t)
	u.ok(`mkdir out; cat >job <<'END'
#!/bin/sh -e
#SBATCH -t 3 --mem=100 -o logs/%A_%2a.out
echo $SLURM_ARRAY_TASK_ID of $SLURM_ARRAY_TASK_COUNT, seed ${SEED:-1}
[ $SLURM_ARRAY_TASK_ID = 1 ]
echo done >out/$SLURM_ARRAY_TASK_ID
END`)
	u.ok("SEED=2 consort sbatch --parsable -a 1-2 job >~/id", "--export=ALL,SEED", "consort run --attach job-")
	u.want(1, "consort run --attach $(cat ~/id)", "--only-failed")
	u.ok("cat logs/$(cut -d- -f2 ~/id)_0?.out; ls out", "1 of 2, seed 1\n2 of 2, seed 1\n1")

	u.ok(`sed -i 's/^\[.*/echo again/' job; consort sbatch -W -a 1-2 --name $(cat ~/id) --only-failed job`, "!changed here after the job was submitted")
	u.ok("cat logs/*; ls out; consort status", "seed 1\n2 of 2, seed 1\nagain\n1\n2", "job has changed")
	u.ok(`consort run --array 1,2 sh -c 'echo $SLURM_ARRAY_TASK_ID >>all' || sort all*`, "versions are kept (each task has its own copy of the project; tasks share files only with --chdir): all", "1\n2")
	u.want(1, "consort sbatch --array 1-x job", "--array=1-x: expected task numbers")
	u.want(1, "consort sbatch --signal USR1 job", "only at your own site")
}
