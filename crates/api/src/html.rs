//! Text in HTML, for the page and for the files that people hand on.

use axum::response::{IntoResponse as _, Response};
use canary_core::joiners::is_unprintable;
use http::header;

/// A file loads nothing and runs nothing.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";
const STYLE: &str = include_str!("../assets/file.css");

/// A cell of up to so many bytes, such as a figure or a time, stays on one line.
const SHORT_MAX: usize = 19;

pub(crate) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// Any text as HTML.
pub(crate) fn text(text: &str) -> String {
    escape(&text.replace(is_unprintable, ""))
}

/// An element with only a text.
pub(crate) fn element(tag: &str, content: &str) -> String {
    format!("<{tag}>{}</{tag}>\n", text(content))
}

/// A table whose cells are texts.
pub(crate) fn table<const N: usize>(
    head: Option<[&str; N]>,
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let mut html = "<table>".to_owned();
    html.extend(head.map(|head| format!("<thead><tr><th>{}<tbody>", head.join("<th>"))));
    for row in rows {
        html += "\n<tr>";
        for cell in row {
            html += if cell.len() > SHORT_MAX { "<td class=\"long\">" } else { "<td>" };
            html += &text(&cell);
        }
    }
    html + "</table>\n"
}

/// A whole file. Its `body` is HTML.
pub(crate) fn document(title: &str, body: &str) -> String {
    let title = text(title);
    format!(
        "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n<title>{title}</title><style>{STYLE}</style>\n\
         <main><h1>{title}</h1>\n{body}</main></html>\n"
    )
}

/// A file that browsers save under a name.
pub(crate) fn download(name: &str, document: String) -> Response {
    let disposition = format!("attachment; filename=\"{name}.html\"");
    let head = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::CONTENT_DISPOSITION, &*disposition),
    ];
    (head, document).into_response()
}
