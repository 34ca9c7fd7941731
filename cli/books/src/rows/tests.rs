//! A file gives the same rows in each form, or an error that names the line.

use super::*;

fn payments(bytes: impl Into<Vec<u8>>) -> Result<Vec<(String, u64)>> {
    let (mut all, file) = (Vec::new(), std::io::Cursor::new(bytes.into()));
    read_from(Box::new(file), &["to", "amount"], &mut |row| {
        all.push((row.filled("to")?.to_owned(), row.amount("amount")?));
        Ok(())
    })?;
    Ok(all)
}

#[test]
fn every_form_of_a_list_has_the_same_rows() {
    let expected = [("bob".to_owned(), 1500), ("zoë".to_owned(), u64::MAX)];
    for text in [
        "to,amount\nbob,1500\nzoë,18446744073709551615",
        "\u{feff}sep=;\r\nPayouts;;\r\n\r\n Amount ;TO;note;\r\n1.500,00;bob;\"a;\r\n\"\"b\"\"\";\r\n;;\r\n18446744073709551615;zoë\r\n",
        "to\tamount\rbob\t1\u{a0}500\rzoë\t18446744073709551615\r",
        "to, amount\n\"bob\", \"1,500\"\nzoë , 18446744073709551615\n",
        r#"[{"to": "bob", "amount": 1500.0}, {"To": "zoë", "amount": 18446744073709551615},]"#,
        "{\"to\":\"bob\",\"amount\":\"1500\"}\n\n{\"amount\":18446744073709551615,\"to\":\"zo\\u00eb\"}\n",
        r#"{"count": 2, "rows": [{"to": "bob", "amount": 1500}, {"to": "zoë", "amount": "18446744073709551615"}]}"#,
    ] {
        assert_eq!(payments(text).unwrap(), expected, "{text}");
        let marked = format!("\u{feff}{text}");
        assert_eq!(payments(marked.as_str()).unwrap(), expected, "{text}");
        let utf16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(payments(utf16).unwrap(), expected, "{text}");
    }
    assert_eq!(
        payments(b"to,amount,name\nbob,5,Zo\xeb\n").unwrap().len(),
        1
    );
}

#[test]
fn damaged_utf16_is_refused() {
    let text = "\u{feff}to,amount,memo\nbob,5,Zo".encode_utf16();
    let lone_surrogate = text.chain([0xd800, u16::from(b'\n')]);
    let bytes: Vec<u8> = lone_surrogate.flat_map(u16::to_le_bytes).collect();
    let error = payments(bytes).unwrap_err();
    assert!(
        format!("{error:?}").contains("damaged character"),
        "{error:?}"
    );
}

#[test]
fn what_could_lose_or_change_a_row_is_refused_with_its_place() {
    for (text, expected) in [
        (
            "to,amount\nbob,1,500\n",
            "line 2: the header has 2 cells, and this line has 3",
        ),
        ("to,amount\nbob,1\nEnd\n", "this line has 1"),
        ("// list\n[{\"to\": 1}]", "text before its JSON"),
        (
            "to;amount\r\rbob;1,500\r",
            "line 3: `amount` is \"1,500\": the comma may",
        ),
        ("to,amount,note\nbob,1,500,\n", "this line has 4"),
        (
            "bob,700,\nto,amount,note\ncarol,5,x\n",
            "line 1 may be a row",
        ),
        ("to,amount\nbob,1.500\n", "the point may"),
        ("to,amount\nbob,1.5\n", "never rounded"),
        ("to,amount\nbob,1.23457E+11\n", "exponent"),
        ("to,amount\nbob,(5)\n", "negative"),
        ("to,amount\nbob,$5\n", "not a number"),
        ("to,amount\nbob,12 34\n", "groups of three"),
        (
            "to,amount\nbob,18446744073709551616\n",
            "the largest amount",
        ),
        ("to,amount\nbob,5\n,5\n", "line 3: `to` is empty"),
        (
            "to,amount,note\nbob,5,\"a\ncarol,6,b\n",
            "line 2: a double quote",
        ),
        (
            "to,amount,note\nbob,5,\"a\ncarol,6,\"b\n",
            "line 2: a double quote",
        ),
        ("bob,5\nto,amount\ncarol,6\n", "line 1 may be a row"),
        ("to,amount,Amount\nbob,5,6\n", "two columns"),
        ("bob,5\n", "no header with `to` and `amount`"),
        ("to,amount\n", "no rows"),
        ("PK\u{3}\u{4}", "workbook"),
        ("t\0o\0", "byte order mark"),
        ("\0t\0o", "byte order mark"),
        (r#"[{"to": "bob", "amount": 5}"#, "may be cut off"),
        (
            r#"[{"to": "bob", "amount": 5, "amount": 6}]"#,
            "row 1: it has the field `amount` twice",
        ),
        (
            r#"[{"to": "bob", "amount": 9007199254740994.0}]"#,
            "may have been rounded",
        ),
        (
            r#"[{"to": "bob", "amount": 5}] [{"to": "bob", "amount": 5}]"#,
            "text follows",
        ),
        (
            "{\"to\": \"bob\", \"amount\": 5}\n{\"to\": \"bob\"",
            "row 2: EOF",
        ),
    ] {
        let error = payments(text).unwrap_err();
        assert!(error.message.contains(expected), "{text}: {error}");
    }
}

#[test]
fn a_space_is_part_of_the_separator_only_if_the_header_shows_it() {
    for (text, expected) in [("id, name\n1,  Al\n", " Al"), ("id,name\n1, Al\n", " Al")] {
        let mut names = Vec::new();
        read_from(Box::new(text.as_bytes()), &["id"], &mut |row| {
            row.text("name").map(|name| names.push(name.to_owned()))
        })
        .unwrap();
        assert_eq!(names, [expected], "{text}");
    }
}

#[test]
fn a_row_has_a_bound() {
    let long = "a".repeat(usize::try_from(ROW_BYTES_MAX).unwrap());
    for text in [format!("to,amount\n{long}"), format!("{{\"to\": \"{long}")] {
        assert!(payments(text).unwrap_err().message.contains("more than"));
    }
}
