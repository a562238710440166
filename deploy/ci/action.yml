# A step for GitHub Actions that plans the Topics and KafkaTopics of a pull request. `tidemark` must be on the PATH, and the checkout must hold the base commit:
#
#   - uses: actions/checkout@v4
#     with: {fetch-depth: 0}       # and `submodules: recursive`, if topics are in one
#   - uses: ./deploy/ci            # or this folder in the repository that you keep it in
#     with:
#       path: topics
#       kafka: kafka.example.com:9093
#       command-config: ${{ secrets.KAFKA_CLIENT_PROPERTIES }}
#
# For an engine, give `control` and `token` in place of the last two. The job needs `pull-requests: write` for the comment;
# without it, as in a pull request from a fork, the plan is only in the summary and the annotations.
name: Tidemark plan
description: Shows what a pull request would delete from Kafka topics, and which readers would lose records
inputs:
  path:
    description: Directory of manifests, whose kustomizations are rendered; `topics`, unless terraform-plan is given
    default: ""
  render:
    description: Command that prints the manifests of that directory, such as `helm template topics`; it also runs on the base
    default: ""
  terraform-plan:
    description: File with the output of `tofu show -json PLAN` or `terraform show -json PLAN`, or folder with the tfplan.json of Terragrunt
    default: ""
  readers:
    description: File with reader policy by patterns of topic names
    default: ""
  strict:
    description: "Which unchecked changes fail the step: limits, those that may lower a limit; true, all that may change a topic; false, none"
    default: limits
  kafka:
    description: Bootstrap servers of the Kafka cluster that is asked, separated by commas
    default: ""
  command-config:
    description: Client properties for that cluster, as Kafka's tools take them; their text, or the path of their file
    default: ""
  control:
    description: URL of the read-only API of an engine, which is that of the console with /api
    default: ""
  token:
    description: Bearer token of the console, which can read and plan only
    default: ""
  base:
    description: Commit that the change is merged into
    default: ${{ github.event.pull_request.base.sha }}
  allow-refused:
    description: "true: a change that is blocked does not fail the step"
    default: "false"
runs:
  using: composite
  steps:
    - name: Plan
      shell: bash
      env:
        CONTROL: ${{ inputs.control }}
        KAFKA: ${{ inputs.kafka }}
        COMMAND_CONFIG: ${{ inputs.command-config }}
        PLAN_RENDER: ${{ inputs.render }}
        PLAN_TERRAFORM: ${{ inputs.terraform-plan }}
        PLAN_READERS: ${{ inputs.readers }}
        PLAN_STRICT: ${{ inputs.strict }}
        TOKEN: ${{ inputs.token }}
        PLAN_BASE: ${{ inputs.base }}
        PLAN_HEAD: ${{ github.event.pull_request.head.sha }}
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
        case "$COMMAND_CONFIG" in
          "") ;;
          *=*)
            (umask 077 && printf '%s\n' "$COMMAND_CONFIG" >"$output/client.properties")
            export TIDEMARK_COMMAND_CONFIG="$output/client.properties"
            ;;
          *) export TIDEMARK_COMMAND_CONFIG="$COMMAND_CONFIG" ;;
        esac
        unset TOKEN COMMAND_CONFIG
        if [ -n "$CONTROL" ]; then export TIDEMARK_CONTROL="$CONTROL" TIDEMARK_KAFKA=; fi
        if [ -n "$KAFKA" ]; then export TIDEMARK_KAFKA="$KAFKA"; fi
        code=1
        if [ -n "$KAFKA" ] && [ -n "$CONTROL" ]; then
          echo "error: the inputs kafka and control both name what is asked; use a step for each" >&2
        elif [ -z "$TIDEMARK_KAFKA$TIDEMARK_CONTROL" ]; then
          echo "error: nothing can be asked; give the input kafka for a Kafka cluster, or control for an engine" >&2
        else
          code=0
          "$GITHUB_ACTION_PATH/plan" "$PLAN_BASE" "$PLAN_PATH" "$output" || code=$?
        fi
        rm -f "$output/token" "$output/client.properties"
        # An earlier comment must not stay as the verdict on this commit.
        if [ ! -f "$output/plan.md" ]; then
          printf '<!-- tidemark-plan -->\n### Retention plan: failed\n\n❌ Nothing was checked; see the log of the job.\n' >"$output/plan.md"
        fi
        cat "$output/plan.md" >>"$GITHUB_STEP_SUMMARY"
        if [ -n "$PULL_REQUEST" ]; then
          # One comment for each directory, rendering, plan of Terraform, and engine or cluster.
          PLAN_MARK="<!-- $(printf '%s\n' "$PLAN_PATH" "${TIDEMARK_KAFKA:-$TIDEMARK_CONTROL}" "${TIDEMARK_SELECTOR:-}$PLAN_RENDER$PLAN_TERRAFORM" | git hash-object --stdin) -->"
          export PLAN_MARK
          printf '\n%s\n' "$PLAN_MARK" >>"$output/plan.md"
          comments="repos/$GITHUB_REPOSITORY/issues/$PULL_REQUEST/comments"
          ours='.[] | select(.body | startswith("<!-- tidemark-plan -->") and contains(env.PLAN_MARK)) | .id'
          comment() {
            last=$(gh api --paginate "$comments" --jq "$ours" | tail -n 1) || return
            if [ -n "$last" ]; then
              gh api --silent --method PATCH "repos/$GITHUB_REPOSITORY/issues/comments/$last" -F body=@"$output/plan.md"
            else
              gh api --silent --method POST "$comments" -F body=@"$output/plan.md"
            fi
          }
          # The token of a pull request from a fork can only read.
          comment || echo "::warning title=No comment::The comment could not be written, so an earlier one may be out of date; the plan is in the summary of the job."
        fi
        if [ "$code" = 2 ] && [ "$ALLOW_REFUSED" = true ]; then code=0; fi
        exit "$code"
