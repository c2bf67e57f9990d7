"""Integrates 4 / (1 + x*x) with all ranks."""

from mpi4py import MPI

world, steps = MPI.COMM_WORLD, 10000
part = sum(4 / (1 + ((i + 0.5) / steps) ** 2) for i in range(world.rank, steps, world.size))
total = world.allreduce(part / steps)
if world.rank == 0:
    print(f"{total:.6f} by {world.size} ranks")
