//! The files of a URL check, which are read again for every request.

use bytes::Bytes;
use canary_net::origin::Origin;
use canary_net::{Tokens, files, outbound};
use http::{HeaderMap, HeaderName, HeaderValue, header};

/// A check sends its body every few seconds, so it has to be small.
const BODY_BYTES_MAX: u64 = 64 * 1024;

/// Any of this may be a secret, so it only goes to the check's own origin.
#[derive(Debug, Default)]
pub(super) struct Files {
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl Files {
    /// This may block.
    pub(super) fn read(url: &Origin) -> Result<Self, String> {
        let mut headers = HeaderMap::new();
        let login = outbound::authorization(&Tokens::new(outbound::token(url)?));
        headers.extend(login.map(|login| (header::AUTHORIZATION, login)));
        let lines = outbound::lines(url, "header-file")?;
        let given: Option<HeaderMap> = lines.iter().map(|line| read_header(line)).collect();
        headers.extend(given.ok_or_else(|| {
            format!("{url}: each line of the header-file must have the form NAME: VALUE")
        })?);
        let body = url.option("body-file").map(read_body).transpose();
        let body = body.map_err(|why| format!("{url}: cannot use the body-file: {why}"))?;
        Ok(Self { headers, body: body.unwrap_or_default() })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.headers.is_empty() && self.body.is_empty()
    }

    /// The type of the body, unless the header file has one. curl also takes a form for granted.
    pub(super) fn content_type(&self) -> HeaderValue {
        HeaderValue::from_static(match self.body.trim_ascii_start().first() {
            Some(b'{' | b'[') => "application/json",
            Some(b'<') => "application/xml",
            _ => "application/x-www-form-urlencoded",
        })
    }
}

fn read_header(line: &str) -> Option<(HeaderName, HeaderValue)> {
    let (name, value) = line.split_once(':')?;
    Some((name.trim().parse().ok()?, value.trim().parse().ok()?))
}

/// Editors add a byte order mark and a final line break to text, which would become part of a form's
/// last value. Anything that isn't text is sent as it is.
fn read_body(path: &str) -> Result<Bytes, String> {
    let bytes = files::read_named(path, BODY_BYTES_MAX).map_err(|error| error.to_string())?;
    if bytes.len() as u64 > BODY_BYTES_MAX {
        return Err(format!("it is longer than {BODY_BYTES_MAX} bytes"));
    }
    let text = files::text(&bytes).ok().filter(|text| !text.contains('\0'));
    let text = text.map(|text| text.trim_end_matches(['\r', '\n']).to_owned());
    Ok(text.map_or_else(|| bytes.clone().into(), Bytes::from))
}
