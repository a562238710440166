# A job for GitLab that plans the Topics and KafkaTopics of a merge request; the merge request shows its test report. Include this file, set
# the variables, and give the job an image with `tidemark`, git and bash. With `allow_failure: {exit_codes: 2}` a change that would be
# refused is only a warning.
#
#   TIDEMARK_KAFKA                bootstrap servers of a Kafka cluster; where it is set, no engine is asked
#   TIDEMARK_COMMAND_CONFIG       a CI/CD variable of type File with the client properties for that cluster
#   TIDEMARK_CONTROL              the read-only API of an engine
#   TIDEMARK_CONTROL_TOKEN_FILE   a CI/CD variable of type File with the token of its console, which can read and plan only
#   TOPICS                        the directory of manifests; `topics`, unless PLAN_TERRAFORM is set
#   PLAN_RENDER                   a command that prints the manifests of TOPICS, such as `helm template topics`
#   PLAN_TERRAFORM                a file with the output of `tofu show -json PLAN`, or a folder with the tfplan.json of Terragrunt
#   PLAN_READERS                  a file with reader policy by patterns of topic names
#   PLAN_STRICT                   which unchecked changes fail the job: "limits" (the default), those that may lower a limit;
#                                 "true", all that may change a topic; "false", none
tidemark-plan:
  stage: test
  # A variable of a job wins over that of the including file, so none of the above has a default here.
  variables:
    GIT_DEPTH: "0"
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  script:
    - deploy/ci/plan "$CI_MERGE_REQUEST_DIFF_BASE_SHA" "${TOPICS:-}" plan
  artifacts:
    when: always
    paths: [plan/plan.md, plan/plan.sarif]
    reports:
      junit: plan/plan.xml
