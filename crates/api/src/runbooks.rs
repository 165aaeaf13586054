//! The runbooks as a page, for the links in notifications and alerting rules.

use axum::response::Response;
use canary_delivery::runbook;

use crate::html::escape;
use crate::page::page;

pub(crate) async fn serve() -> Response {
    page(format!(
        "<!doctype html><html lang=\"en\"><head><meta charset=\"utf-8\"><meta name=\"viewport\" \
         content=\"width=device-width, initial-scale=1\"><title>canary-bot: runbooks</title><link \
         rel=\"stylesheet\" href=\"ui/docs.css\"></head><body><main>{}</main></body></html>",
        render(&runbook::all())
    ))
}

/// Renders the Markdown that the runbooks use: headings, paragraphs, code and tables.
fn render(markdown: &str) -> String {
    let mut html = String::new();
    for block in markdown.trim().split("\n\n") {
        html += &if let Some(title) = block.strip_prefix("# ") {
            format!("<h1>{}</h1>\n", inline(title))
        } else if let Some(heading) = block.strip_prefix("## ") {
            format!("<h2 id=\"{}\">{}</h2>\n", runbook::anchor(heading), inline(heading))
        } else if let Some(fenced) = block.strip_prefix("```") {
            let code = fenced.split_once('\n').unwrap_or_default().1.trim_end_matches('`');
            format!("<pre tabindex=\"0\"><code>{}</code></pre>\n", escape(code))
        } else if block.starts_with('|') {
            table(block)
        } else {
            format!("<p>{}</p>\n", inline(block))
        };
    }
    html
}

fn table(block: &str) -> String {
    let mut html = "<table>".to_owned();
    for (index, row) in block.lines().filter(|row| !row.starts_with("|--")).enumerate() {
        let tag = if index == 0 { "th" } else { "td" };
        html += "<tr>";
        for cell in row.trim_matches('|').split('|') {
            html += &format!("<{tag}>{}</{tag}>", inline(cell.trim()));
        }
        html += "</tr>\n";
    }
    html + "</table>\n"
}

/// Renders code, bold text and links.
fn inline(text: &str) -> String {
    let mut html = String::new();
    let mut rest = text;
    while let Some(start) = rest.find(['`', '*', '[']) {
        html += &escape(&rest[..start]);
        rest = &rest[start..];
        if let Some((code, after)) = enclosed(rest, "`", "`") {
            html += &format!("<code>{}</code>", escape(code));
            rest = after;
        } else if let Some((bold, after)) = enclosed(rest, "**", "**") {
            html += &format!("<b>{}</b>", inline(bold));
            rest = after;
        } else if let Some((label, after)) = enclosed(rest, "[", "]")
            && let Some((target, after)) = enclosed(after, "(", ")")
        {
            html += &format!("<a href=\"{}\">{}</a>", escape(target), inline(label));
            rest = after;
        } else {
            html += &rest[..1];
            rest = &rest[1..];
        }
    }
    html + &escape(rest)
}

/// If a text starts with `open`, returns what comes before `close`, and what follows it.
fn enclosed<'a>(text: &'a str, open: &str, close: &str) -> Option<(&'a str, &'a str)> {
    text.strip_prefix(open)?.split_once(close)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_markdown_is_left_and_every_link_leads_to_a_section() {
        let html = render(&runbook::all());
        for markup in ["`", "**", "](", "## ", "|--"] {
            assert!(!html.contains(markup), "{markup}: {html}");
        }
        let rules = include_str!("../../../charts/canary-bot/files/alerts.yaml");
        let links = html.split("href=\"").skip(1).chain(rules.split("URL/runbooks").skip(1));
        for link in links {
            let target = link.split(['"', '\n']).next().unwrap_or_default();
            assert!(html.contains(&target.replace('#', "<h2 id=\"")), "{target}");
            assert!(target.starts_with('#'), "{target}");
        }
    }
}
