dependencies: [python=3.13, matplotlib-base]
