# A job for GitLab that plans the Topics and KafkaTopics of a merge request; the merge request shows its test report. Include this file, set
# the variables, and give the job an image with `tidemark`, git and bash. With `allow_failure: {exit_codes: 2}` a change that would be
# refused is only a warning.
#
#   TIDEMARK_KAFKA                bootstrap servers of a Kafka cluster; where it is set, no engine is asked
#   TIDEMARK_COMMAND_CONFIG       a CI/CD variable of type File with the client properties for that cluster
#   TIDEMARK_CONTROL              the read-only API of an engine
#   TIDEMARK_CONTROL_TOKEN_FILE   a CI/CD variable of type File with the token of its console, which can read and plan only
#   PLAN_RENDER                   a command that prints the manifests of TOPICS, such as `kubectl kustomize topics`
tidemark-plan:
  stage: test
  variables:
    GIT_DEPTH: "0"
    TOPICS: topics
    TIDEMARK_CONTROL: https://tidemark.example.com/api
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  script:
    - deploy/ci/plan "$CI_MERGE_REQUEST_DIFF_BASE_SHA" "$TOPICS" plan
  artifacts:
    when: always
    paths: [plan/plan.md, plan/plan.sarif]
    reports:
      junit: plan/plan.xml
