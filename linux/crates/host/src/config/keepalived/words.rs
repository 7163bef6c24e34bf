//! How keepalived takes a line apart: comments, braces, and its two kinds of quoting.

use core::iter::Peekable;
use core::str::Chars;

/// Returns a line without its comment, which begins at a `!` or `#` outside double quotes. A
/// backslash at the very end is kept, also behind a comment.
pub(super) fn uncommented(line: &str) -> String {
    let (mut kept, mut is_quoted) = (String::new(), false);
    let mut letters = line.trim_start().chars();
    while let Some(letter) = letters.next() {
        match letter {
            '!' | '#' if !is_quoted => {
                let backslashes = letters.as_str().chars().rev().take_while(|it| *it == '\\');
                if backslashes.count() % 2 == 1 {
                    kept.push('\\');
                }
                break;
            }
            '\\' => match letters.next() {
                Some(escaped @ ('!' | '#')) if !is_quoted => kept.push(escaped),
                next => kept.extend([Some('\\'), next].into_iter().flatten()),
            },
            _ => {
                is_quoted ^= letter == '"';
                kept.push(letter);
            }
        }
    }
    kept.truncate(kept.trim_end().len());
    kept
}

/// Splits a line at its braces outside double quotes; each brace is a piece of its own. Those of
/// an undefined `${NAME}` stay in their word, so that an error can name it.
pub(super) fn pieces(line: &str) -> Vec<&str> {
    let (mut pieces, mut begin, mut is_quoted, mut is_name) = (Vec::new(), 0, false, false);
    for (at, letter) in line.char_indices() {
        match letter {
            '"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            '{' if line[..at].ends_with('$') => is_name = true,
            '}' if is_name => is_name = false,
            '{' | '}' => {
                pieces.extend([line[begin..at].trim(), &line[at..=at]]);
                begin = at + 1;
            }
            _ => {}
        }
    }
    pieces.push(line[begin..].trim());
    pieces.retain(|piece| !piece.is_empty());
    pieces
}

/// Splits a statement into words. Only double quotes count, and nothing is escaped.
pub(super) fn plain(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    for (at, part) in text.split('"').enumerate() {
        if at % 2 == 1 {
            words.push(part.to_owned());
        } else {
            words.extend(part.split_whitespace().map(str::to_owned));
        }
    }
    words
}

/// Splits a command into words, with both kinds of quotes and with escapes, which count within
/// either. Returns nothing if a quote is not closed or a backslash is last.
pub fn quoted(text: &str) -> Option<Vec<String>> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        match (quote, letter) {
            (_, '\\') => word.get_or_insert_default().push(escaped(&mut letters)?),
            (Some(open), _) if letter == open => quote = None,
            (None, '"' | '\'') => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            (None, _) if letter.is_ascii_whitespace() => words.extend(word.take()),
            _ => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}

/// Reads what follows a backslash.
fn escaped(letters: &mut Peekable<Chars<'_>>) -> Option<char> {
    let number = |letters: &mut Peekable<Chars<'_>>, first: u32, radix: u32, most: usize| {
        let digits = core::iter::from_fn(|| letters.next_if(|it| it.is_digit(radix)));
        let digits = digits.take(most).filter_map(|digit| digit.to_digit(radix));
        char::from_u32(digits.fold(first, |byte, digit| (byte * radix + digit) % 256))
    };
    Some(match letters.next()? {
        'x' if letters.peek().is_some_and(char::is_ascii_hexdigit) => {
            number(letters, 0, 16, usize::MAX)?
        }
        'c' if letters.peek().is_some() => char::from_u32(u32::from(letters.next()?) & 0x1f)?,
        digit @ '0'..='7' => number(letters, digit.to_digit(8)?, 8, 2)?,
        'a' => '\x07',
        'b' => '\x08',
        'E' => '\x1b',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        other => other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comment_begins_outside_double_quotes() {
        for (line, kept) in [
            ("  a b # c", "a b"),
            ("a \"b # c\"! d", "a \"b # c\""),
            ("a 'b # c'", "a 'b"),
            ("a b\\#c \"\\\"#\"", "a b#c \"\\\"#\""),
            ("a # b \\", "a \\"),
        ] {
            assert_eq!(uncommented(line), kept);
        }
    }

    #[test]
    fn commands_have_quotes_and_escapes() {
        let words = quoted(r#"a "b \"c\"" 'd e'f '' \x41\101\t\ "#).unwrap();
        assert_eq!(words, ["a", "b \"c\"", "d ef", "", "AA\t "]);
        assert_eq!([quoted("a 'b"), quoted("a\\")], [None, None]);
        assert_eq!(plain("a 'b c' \"d e\"f"), ["a", "'b", "c'", "d e", "f"]);
    }
}
