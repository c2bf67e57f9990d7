dependencies: [python=3.13, matplotlib-base, emcee, h5py, pyyaml]
