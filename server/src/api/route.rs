//! Route definitions that carry their own documentation, so that no route is served undocumented.

use axum::handler::Handler;
use axum::http::Method;
use axum::routing::{MethodFilter, MethodRouter};
use http_api::KeyRole;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::Value;

use crate::app::App;

/// Makes the schema of a type.
pub(crate) type SchemaOf = fn(&mut SchemaGenerator) -> Schema;

/// The operations at one path.
pub(crate) struct Route {
    /// The path below the base path, with parameters in braces.
    pub(crate) path: &'static str,
    pub(crate) handlers: MethodRouter<App>,
    pub(crate) operations: Vec<(Method, Operation)>,
}

/// Creates a route without operations.
pub(crate) fn at(path: &'static str) -> Route {
    Route {
        path,
        handlers: MethodRouter::new(),
        operations: Vec::new(),
    }
}

impl Route {
    pub(crate) fn get<H: Handler<T, App>, T: 'static>(self, handler: H, does: Operation) -> Self {
        self.on(MethodFilter::GET, Method::GET, handler, does)
    }

    pub(crate) fn post<H: Handler<T, App>, T: 'static>(self, handler: H, does: Operation) -> Self {
        self.on(MethodFilter::POST, Method::POST, handler, does)
    }

    pub(crate) fn put<H: Handler<T, App>, T: 'static>(self, handler: H, does: Operation) -> Self {
        self.on(MethodFilter::PUT, Method::PUT, handler, does)
    }

    pub(crate) fn delete<H: Handler<T, App>, T: 'static>(
        self,
        handler: H,
        does: Operation,
    ) -> Self {
        self.on(MethodFilter::DELETE, Method::DELETE, handler, does)
    }

    fn on<H: Handler<T, App>, T: 'static>(
        mut self,
        filter: MethodFilter,
        method: Method,
        handler: H,
        does: Operation,
    ) -> Self {
        self.handlers = self.handlers.on(filter, handler);
        self.operations.push((method, does));
        self
    }
}

/// Documentation of one operation: summary, input and responses.
#[derive(Debug, Clone)]
pub(crate) struct Operation {
    /// A summary of a few words.
    pub(crate) description: &'static str,
    /// The minimum role required; `None` if no key is needed.
    pub(crate) role: Option<KeyRole>,
    pub(crate) query: Vec<Parameter>,
    pub(crate) body: Option<Content>,
    pub(crate) responses: Vec<(u16, Option<Content>)>,
    /// Status and cause of the errors specific to this operation.
    pub(crate) errors: Vec<(u16, &'static str)>,
    /// The request may be retried with the same `Idempotency-Key`.
    pub(crate) is_repeatable: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Parameter {
    pub(crate) name: &'static str,
    pub(crate) description: &'static str,
    pub(crate) schema: Value,
}

/// A request or response body.
#[derive(Debug, Clone)]
pub(crate) struct Content {
    pub(crate) media_type: &'static str,
    /// `None` for a body that is not JSON.
    pub(crate) schema: Option<SchemaOf>,
    /// `Null` if there is no example.
    pub(crate) example: Value,
}

const JSON: &str = "application/json";

impl Operation {
    /// Requires no key.
    pub(crate) const fn open(description: &'static str) -> Self {
        Self {
            description,
            role: None,
            query: Vec::new(),
            body: None,
            responses: Vec::new(),
            errors: Vec::new(),
            is_repeatable: false,
        }
    }

    /// Requires the role `read`.
    pub(crate) fn read(description: &'static str) -> Self {
        Self {
            role: Some(KeyRole::Read),
            ..Self::open(description)
        }
    }

    /// Requires the role `submit`.
    pub(crate) fn submit(description: &'static str) -> Self {
        Self {
            role: Some(KeyRole::Submit),
            ..Self::open(description)
        }
    }

    pub(crate) fn admin(description: &'static str) -> Self {
        Self {
            role: Some(KeyRole::Admin),
            ..Self::open(description)
        }
    }

    /// Documents a query parameter.
    pub(crate) fn query(
        mut self,
        name: &'static str,
        schema: Value,
        description: &'static str,
    ) -> Self {
        self.query.push(Parameter {
            name,
            description,
            schema,
        });
        self
    }

    /// Documents a JSON request body.
    pub(crate) fn takes<T: JsonSchema>(mut self, example: Value) -> Self {
        self.body = Some(Content {
            media_type: JSON,
            schema: Some(|generator| generator.subschema_for::<T>()),
            example,
        });
        self
    }

    /// Documents a binary request body.
    pub(crate) fn takes_bytes(mut self) -> Self {
        self.body = Some(Content {
            media_type: "application/octet-stream",
            schema: None,
            example: Value::Null,
        });
        self
    }

    pub(crate) const fn repeatable(mut self) -> Self {
        self.is_repeatable = true;
        self
    }

    /// Documents a JSON response.
    pub(crate) fn gives<T: JsonSchema>(mut self, status: u16) -> Self {
        let content = Content {
            media_type: JSON,
            schema: Some(|generator| generator.subschema_for::<T>()),
            example: Value::Null,
        };
        self.responses.push((status, Some(content)));
        self
    }

    /// Documents a response without a body.
    pub(crate) fn gives_nothing(mut self, status: u16) -> Self {
        self.responses.push((status, None));
        self
    }

    /// Documents a response that is not JSON.
    pub(crate) fn gives_bytes(mut self, status: u16, media_type: &'static str) -> Self {
        let content = Content {
            media_type,
            schema: None,
            example: Value::Null,
        };
        self.responses.push((status, Some(content)));
        self
    }

    pub(crate) fn error(mut self, status: u16, when: &'static str) -> Self {
        self.errors.push((status, when));
        self
    }
}
