remove: [pdb/shop]
