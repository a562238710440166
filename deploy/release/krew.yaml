apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: tidemark
spec:
  version: v@VERSION@
  homepage: @REPOSITORY@
  shortDescription: Check Kafka retention changes against readers
  description: |
    Shows the Topics of Tidemark, how far their readers are, and which
    unread records a change of retention would delete.
  caveats: |
    For completion, link kubectl-tidemark as kubectl_complete-tidemark.
  platforms:
