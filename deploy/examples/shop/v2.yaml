# A second version, whose migration renames a table that the first version still reads. To test that change:
#
#   argosy check -f shop --values shop/fixed.yaml --values shop/v2.yaml --from-set version=1 --only upgrade
#
# With `--set migrations.keepOldTable=true` after these values, it passes.
version: 2
migrations:
  enabled: true
