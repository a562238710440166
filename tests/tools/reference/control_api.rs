//! The control API as OpenAPI 3.1, from its types; checked against the router and a running engine.
use std::collections::BTreeSet;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, SchemaGenerator};
use serde_json::{Value, json};
use tidemark_core::contract as api;
use tidemark_core::contract::ObservedTopic;
use tidemark_core::survey::{SurveyPage, SurveyQuery};

use super::{code, head, is_current, page_is_current, row};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::{peers, schemas};

const INTRODUCTION: &str = "\
The engine serves HTTP and JSON at `--control`. If it has a control token, everything but the probes needs that as a bearer token. The token is in the file of `--control-token-file`, or else in `control-token` in the data directory.
Times are in milliseconds and sizes in bytes. Errors are problem documents (RFC 9457) with a stable `code`; a blocked change is a verdict with status 200.";

const JSON: &str = "application/json";

type SchemaOf = fn(&mut SchemaGenerator) -> Value;

struct Operation {
    method: &'static str,
    path: &'static str,
    summary: &'static str,
    query: Option<SchemaOf>,
    body: Option<SchemaOf>,
    media_type: &'static str,
    response: SchemaOf,
}

fn named<T: JsonSchema>(generator: &mut SchemaGenerator) -> Value {
    generator.subschema_for::<T>().into()
}

fn returns<T: JsonSchema>(request: &'static str, summary: &'static str) -> Operation {
    let (method, path) = request.split_once(' ').unwrap();
    Operation {
        method,
        path,
        summary,
        query: None,
        body: None,
        media_type: JSON,
        response: named::<T>,
    }
}

/// In an order in which each succeeds.
#[rustfmt::skip]
fn operations() -> Vec<Operation> {
    vec![
        returns::<api::Verdict>("PUT /v1/topics/{topic}", "Apply a desired state through the guard").body::<api::DesiredTopic>(),
        returns::<api::Verdict>("POST /v1/topics/{topic}/plan", "Check a desired state; changes nothing").query::<api::PlanQuery>().body::<api::DesiredTopic>(),
        returns::<api::TrimmedOnce>("POST /v1/topics/{topic}/trim", "Trim a topic without an owner once").body::<api::TrimOnce>(),
        returns::<api::TopicList>("GET /v1/topics", "List topics"),
        returns::<api::TopicOverviews>("GET /v1/overview", "List a page of topics, in short").query::<api::TopicQuery>(),
        returns::<SurveyPage>("POST /v1/survey", "Survey sizes, readers and safe values; changes nothing").body::<SurveyQuery>(),
        returns::<ObservedTopic>("GET /v1/topics/{topic}", "Get settings in force, pending change and partitions; with a size limit, an engine adds volumeDemand"),
        returns::<api::ReaderList>("GET /v1/topics/{topic}/readers", "List the readers of a topic").query::<api::PositionQuery>(),
        returns::<api::SegmentList>("GET /v1/topics/{topic}/partitions/{partition}/segments", "List segments").query::<api::SegmentQuery>(),
        returns::<api::Verdict>("DELETE /v1/topics/{topic}", "Keep a topic without its owner, or delete it through the guard").query::<api::DeleteTopic>().body::<api::ReadersPolicy>(),
        returns::<api::ReaderOverviews>("GET /v1/readers", "List the readers of all topics").query::<api::ReaderQuery>(),
        returns::<Vec<api::OwnedTopic>>("GET /v1/owners", "List the topics that a resource owns"),
        returns::<Vec<api::OwnedTopic>>("GET /v1/deletions", "List the topics whose `deletionDelay` is over"),
        returns::<api::EventList>("GET /v1/events/history", "List recent events").query::<api::EventQuery>(),
        returns::<api::EngineEvent>("GET /v1/events", "Stream events, from now or after `Last-Event-ID`; `?unreported` is for the operator alone, because it hands each event over once").sent_as("text/event-stream"),
        returns::<api::PassReport>("POST /v1/retention/pass", "Run a retention pass now"),
        returns::<api::PassReport>("POST /v1/retention/clock", "Confirm the wall clock and run a pass"),
        returns::<api::PassReport>("POST /v1/retention/state", "Confirm the state store and run a pass"),
        returns::<String>("GET /metrics", "Scrape metrics").sent_as("text/plain"),
        returns::<api::Health>("GET /healthz", "Liveness probe"),
        returns::<api::Health>("GET /readyz", "Readiness probe, with the progress of a recovery"),
    ]
}

impl Operation {
    fn body<T: JsonSchema>(self) -> Self {
        Self {
            body: Some(named::<T>),
            ..self
        }
    }

    fn query<T: JsonSchema>(self) -> Self {
        Self {
            query: Some(|generator| T::json_schema(generator).into()),
            ..self
        }
    }

    fn sent_as(self, media_type: &'static str) -> Self {
        Self { media_type, ..self }
    }

    fn described(&self, generator: &mut SchemaGenerator) -> Value {
        let content = |description: &str, media_type: &str, schema: Value| json!({"description": description, "content": {media_type: {"schema": schema}}});
        let mut parameters = Vec::new();
        for (name, kind) in [("topic", "string"), ("partition", "integer")] {
            if self.path.contains(&format!("{{{name}}}")) {
                parameters
                    .push(json!({"name": name, "in": "path", "required": true, "schema": {"type": kind}}));
            }
        }
        let query = self.query.map(|query| query(generator)).unwrap_or_default();
        for (name, schema) in query["properties"].as_object().into_iter().flatten() {
            parameters.push(json!({"name": name, "in": "query", "schema": schema}));
        }
        let mut described = json!({"summary": self.summary, "parameters": parameters, "responses": {
            "200": content("Success", self.media_type, (self.response)(generator)),
            "default": content("Error", "application/problem+json", named::<api::Problem>(generator)),
        }});
        if let Some(body) = self.body {
            described["requestBody"] = content("Unknown fields are refused", JSON, body(generator));
            described["requestBody"]["required"] = (self.method != "DELETE").into();
        }
        if ["/healthz", "/readyz"].contains(&self.path) {
            described["security"] = json!([]);
            described["responses"]["503"] = content("The probe fails", JSON, (self.response)(generator));
        }
        described
    }
}

fn generator() -> SchemaGenerator {
    let mut settings = SchemaSettings::draft2020_12();
    settings.definitions_path = "/components/schemas".into();
    settings.into_generator()
}

fn document() -> Value {
    let (mut generator, mut paths) = (generator(), json!({}));
    for operation in operations() {
        paths[operation.path][operation.method.to_lowercase()] = operation.described(&mut generator);
    }
    json!({
        "openapi": "3.1.0",
        "info": {"title": "Tidemark control API", "version": "1", "description": INTRODUCTION},
        "servers": [{"url": "http://127.0.0.1:9097"}],
        "security": [{"token": []}, {}],
        "paths": paths,
        "components": {
            "schemas": generator.definitions(),
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
        },
    })
}

#[test]
fn document_and_page() {
    let document = document();
    is_current("docs/reference/openapi.json", &format!("{document:#}\n"));
    let mut text = format!(
        "# Control API\n\n{INTRODUCTION}\n\n[`openapi.json`](openapi.json) describes every parameter and field.\n"
    );
    text += &head(&["request", "purpose", "body", "response"]);
    let name = |schema: SchemaOf| {
        code(
            schema(&mut generator())["$ref"]
                .as_str()
                .and_then(|path| path.rsplit('/').next()),
        )
    };
    for one in operations() {
        let request = format!("`{} {}`", one.method, one.path);
        text += &row(&[
            &request,
            one.summary,
            &one.body.map(name).unwrap_or_default(),
            &name(one.response),
        ]);
    }
    page_is_current("control-api", &text);
    schemas::validate("openapi-3.1.json", &document);
}

#[test]
fn every_route_is_described_as_the_engine_answers() {
    let router = std::fs::read_to_string(peers::source("src/engine/control/mod.rs")).unwrap();
    let paths = router
        .split(".route(")
        .skip(1)
        .filter_map(|call| call.split('"').nth(1));
    let routed: BTreeSet<&str> = paths.filter(|path| !path.contains("failpoints")).collect();
    assert_eq!(
        routed,
        operations().iter().map(|operation| operation.path).collect()
    );

    let home = TempDir::new("openapi");
    let engine = Tidemark::engine(home.path(), &[]);
    let (mut expected, mut answers) = (Vec::new(), Vec::new());
    for operation in operations()
        .iter()
        .filter(|operation| operation.media_type == JSON)
    {
        let path = operation
            .path
            .replace("{topic}", "orders")
            .replace("{partition}", "0");
        answers.push(
            engine
                .http(operation.method, &path, operation.body.map(|_| "{}"))
                .json(200),
        );
        expected.push((operation.response)(&mut generator()));
    }
    answers.push(engine.http("GET", "/v1/topics/unknown", None).json(404));
    expected.push(named::<api::Problem>(&mut generator()));
    schemas::validate(
        json!({"prefixItems": expected, "components": document()["components"]}),
        &answers.into(),
    );
}
