# A step for GitHub Actions that plans the Topics of a pull request. `tidemark` must be on the PATH, and the checkout must hold the base commit:
#
#   - uses: actions/checkout@v4
#     with: {fetch-depth: 0}
#   - uses: ./deploy/ci            # or this folder in the repository that you keep it in
#     with:
#       path: topics
#       control: https://tidemark.example.com/api
#       token: ${{ secrets.TIDEMARK_TOKEN }}
#
# The job needs `pull-requests: write` for the comment.
name: Tidemark plan
description: Shows what a pull request would delete from Kafka topics, and which readers would lose records
inputs:
  path:
    description: Directory of Topic manifests
    required: true
  control:
    description: URL of the read-only API, which is that of the console with /api
    required: true
  token:
    description: Bearer token of the console, which can read and plan only
    default: ""
  base:
    description: Commit that the change is merged into
    default: ${{ github.event.pull_request.base.sha }}
  allow-refused:
    description: "true: a change that would be refused does not fail the step"
    default: "false"
runs:
  using: composite
  steps:
    - name: Plan
      shell: bash
      env:
        TIDEMARK_CONTROL: ${{ inputs.control }}
        TOKEN: ${{ inputs.token }}
        PLAN_BASE: ${{ inputs.base }}
        PLAN_PATH: ${{ inputs.path }}
        ALLOW_REFUSED: ${{ inputs.allow-refused }}
        GH_TOKEN: ${{ github.token }}
        PULL_REQUEST: ${{ github.event.pull_request.number }}
      run: |
        output=$(mktemp -d)
        if [ -n "$TOKEN" ]; then
          (umask 077 && printf '%s' "$TOKEN" >"$output/token")
          export TIDEMARK_CONTROL_TOKEN_FILE="$output/token"
        fi
        code=0
        "$GITHUB_ACTION_PATH/plan" "$PLAN_BASE" "$PLAN_PATH" "$output" || code=$?
        rm -f "$output/token"
        # An earlier comment must not stay as the verdict on this commit.
        if [ ! -f "$output/plan.md" ]; then
          printf '<!-- tidemark-plan -->\n### Retention plan: failed\n\n❌ Nothing was checked; see the log of the job.\n' >"$output/plan.md"
        fi
        cat "$output/plan.md" >>"$GITHUB_STEP_SUMMARY"
        if [ -n "$PULL_REQUEST" ]; then
          # One comment for each directory and engine.
          PLAN_MARK="<!-- $(printf '%s\n' "$PLAN_PATH" "$TIDEMARK_CONTROL" "${TIDEMARK_SELECTOR:-}" | git hash-object --stdin) -->"
          export PLAN_MARK
          printf '\n%s\n' "$PLAN_MARK" >>"$output/plan.md"
          comments="repos/$GITHUB_REPOSITORY/issues/$PULL_REQUEST/comments"
          ours='.[] | select(.body | startswith("<!-- tidemark-plan -->") and contains(env.PLAN_MARK)) | .id'
          last=$(gh api --paginate "$comments" --jq "$ours" | tail -n 1)
          if [ -n "$last" ]; then
            gh api --silent --method PATCH "repos/$GITHUB_REPOSITORY/issues/comments/$last" -F body=@"$output/plan.md"
          else
            gh api --silent --method POST "$comments" -F body=@"$output/plan.md"
          fi
        fi
        if [ "$code" = 2 ] && [ "$ALLOW_REFUSED" = true ]; then code=0; fi
        exit "$code"
