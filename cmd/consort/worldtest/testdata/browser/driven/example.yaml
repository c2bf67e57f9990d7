name: blazar
index: 2.6
