//! The relation of gRPC status codes to HTTP, and the text of a status in headers.

use orana_core::GrpcStatus;

/// The HTTP status of a JSON response.
pub fn http_status(status: GrpcStatus) -> u16 {
    match status.0 {
        0 => 200,
        1 => 499,
        3 | 9 | 11 => 400,
        4 => 504,
        5 => 404,
        6 | 10 => 409,
        7 => 403,
        8 => 429,
        12 => 501,
        14 => 503,
        16 => 401,
        _ => 500,
    }
}

/// The status of a gRPC response that has only an HTTP status.
pub fn status_of_http(http: u16) -> GrpcStatus {
    GrpcStatus(match http {
        400 | 431 => 13,
        401 => 16,
        403 => 7,
        404 => 12,
        429 | 502 | 503 | 504 => 14,
        _ => 2,
    })
}

/// The text of the header `grpc-message`: UTF-8 with `%XX` for everything except visible ASCII. `+` is
/// encoded, too, because Java reads it as a space.
pub fn encode_status_message(message: &str) -> String {
    let mut text = String::with_capacity(message.len());
    for byte in message.bytes() {
        match byte {
            b'%' | b'+' | ..b' ' | 0x7f.. => text.push_str(&format!("%{byte:02X}")),
            plain => text.push(char::from(plain)),
        }
    }
    text
}

/// Decodes the header `grpc-message`. An invalid escape stands for itself, because Java's server encodes
/// nothing.
pub fn decode_status_message(header: &[u8]) -> String {
    let mut message = Vec::with_capacity(header.len());
    let mut rest = header;
    while let [first, after @ ..] = rest {
        rest = after;
        let digit = |at: usize| after.get(at).and_then(|digit| char::from(*digit).to_digit(16));
        match (*first, digit(0), digit(1)) {
            (b'%', Some(high), Some(low)) => {
                message.push((high * 16 + low) as u8);
                rest = after.get(2..).unwrap_or_default();
            }
            (plain, ..) => message.push(plain),
        }
    }
    String::from_utf8_lossy(&message).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_survive_the_header() {
        for message in ["", "gone", "100 % + ü 🦀\n", "%41"] {
            let header = encode_status_message(message);
            assert!(header.bytes().all(|byte| (b' '..0x7f).contains(&byte)), "{header}");
            assert_eq!(decode_status_message(header.as_bytes()), message);
        }
        assert_eq!(encode_status_message("a+b"), "a%2Bb");
        assert_eq!(decode_status_message(b"100 % of 5%zz%4"), "100 % of 5%zz%4");
    }
}
