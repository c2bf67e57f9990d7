package slurm

import "consort/agent/batch"

// Variables are what a code gets from Slurm's batch job.
//
// srun needs them: without SLURM_JOB_ID, it would wait in the queue for a new job. It sets further ones for each of its
// tasks, such as PMI_RANK, and the GPUs of the task. The hidden ones change how srun works: with SLURM_EXPORT_ENV=NONE,
// for example, it would clear the code's environment, also PATH. A code must work in the same way in an array and
// alone, so it does not see the array.
var Variables = batch.Variables{
	Visible: []string{
		"SLURM_*", "SLURMD_NODENAME", "SRUN_CPUS_PER_TASK",
		"CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "GPU_DEVICE_ORDINAL", "ZE_AFFINITY_MASK",
	},
	Hidden: []string{
		"SLURM_EXPORT_ENV", "SLURM_GET_USER_ENV", "SLURM_TIME_FORMAT", "SLURM_BITSTR_LEN", "SLURM_ARRAY_*",
		"SLURM_OPEN_MODE", // from the agent's own option of sbatch
		"SLURM_JWT",       // a secret that the commands may have
	},
}
