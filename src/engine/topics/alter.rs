//! What a change asked for over the wire makes of a topic's overrides. Pure; the result passes the guard like
//! any other.
use tidemark_broker::broker::ConfigChange;
use tidemark_core::keys::ConfigType;
use tidemark_core::settings::Overrides;
use tidemark_core::{keys, settings};
use tidemark_protocol::admin::ConfigOperation;

use crate::refusal::Refusal;

/// The whole resulting set of overrides, in canonical form. As in Kafka the whole set is checked, so that an
/// older override which has become invalid has to be corrected first.
///
/// # Errors
/// Unknown keys, values out of range, null values, list operations on what is no list.
pub fn apply(current: &Overrides, change: &ConfigChange) -> Result<Overrides, Refusal> {
    let mut overrides = Overrides::new();
    match change {
        ConfigChange::Replace(values) => {
            for (name, value) in values {
                overrides.insert(name.clone(), present(name, value.as_deref())?.to_owned());
            }
        }
        ConfigChange::Edit(edits) => {
            overrides.clone_from(current);
            for edit in edits {
                match edit.operation {
                    ConfigOperation::Delete => {
                        overrides.remove(&edit.name);
                    }
                    ConfigOperation::Set => {
                        let value = present(&edit.name, edit.value.as_deref())?;
                        overrides.insert(edit.name.clone(), value.to_owned());
                    }
                    ConfigOperation::Append | ConfigOperation::Subtract => {
                        let value = present(&edit.name, edit.value.as_deref())?;
                        let list = edit_list(&overrides, &edit.name, value, edit.operation)?;
                        overrides.insert(edit.name.clone(), list);
                    }
                }
            }
        }
    }
    check(&overrides, "config")
}

/// Checks a layer by Kafka's rules; answers it in canonical form. `field` is where the layer was written, for
/// error messages.
///
/// # Errors
/// [`Refusal::InvalidConfig`].
pub fn check(overrides: &Overrides, field: &str) -> Result<Overrides, Refusal> {
    settings::canonical(overrides).map_err(|error| Refusal::invalid(field, &error))
}

fn present<'a>(name: &str, value: Option<&'a str>) -> Result<&'a str, Refusal> {
    value.ok_or_else(|| Refusal::InvalidRequest(format!("Null value not supported for : {name}")))
}

fn edit_list(
    overrides: &Overrides,
    name: &str,
    operand: &str,
    operation: ConfigOperation,
) -> Result<String, Refusal> {
    let key = keys::find(name).map_err(|error| Refusal::invalid("config", &error))?;
    if key.kind != ConfigType::List {
        let word = match operation {
            ConfigOperation::Append => "APPEND",
            _ => "SUBTRACT",
        };
        let message = format!("Can't {word} to key {name} because its type is not LIST.");
        return Err(Refusal::config(format!("config.{name}"), message));
    }
    let current = overrides
        .get(name)
        .map(String::as_str)
        .or(key.default)
        .unwrap_or("");
    let mut members: Vec<&str> = current
        .split(',')
        .map(str::trim)
        .filter(|member| !member.is_empty())
        .collect();
    for member in operand.split(',').map(str::trim) {
        if operation == ConfigOperation::Append {
            if !members.contains(&member) {
                members.push(member);
            }
        } else {
            members.retain(|present| *present != member);
        }
    }
    Ok(members.join(","))
}

#[cfg(test)]
mod tests;
