data: data/line.txt
chain: chain.h5
steps: 20
