properties:
  index: {type: number}
