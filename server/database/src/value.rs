//! Values and rows. A column holds an integer, a text or bytes; a boolean is the integer 0 or 1.

use std::sync::Arc;

use serde::Serialize;
use sqlx::{Column as _, error::BoxDynError};

/// `None` is SQL's NULL, which has a type in PostgreSQL.
#[derive(Clone, PartialEq, Eq)]
pub enum Value {
    Integer(Option<i64>),
    Text(Option<String>),
    Bytes(Option<Vec<u8>>),
}

/// A type that can be bound to a placeholder.
pub trait ToValue {
    const NULL: Value;

    /// # Errors
    /// If the database cannot hold the value.
    fn to_value(&self) -> Result<Value, BoxDynError>;
}

/// A type that can be read from a column.
pub trait FromValue: Sized {
    /// # Errors
    /// If the value has another type. The error does not quote it.
    fn from_value(value: &Value) -> Result<Self, BoxDynError>;
}

/// The argument of `json_each`. To store JSON, use a [`Document`](crate::Document).
pub struct TextList<'a, T>(pub &'a [T]);

macro_rules! to_value {
    ($($type:ty => $variant:ident, $convert:expr;)*) => {$(
        impl ToValue for $type {
            const NULL: Value = Value::$variant(None);

            fn to_value(&self) -> Result<Value, BoxDynError> {
                let convert: fn(&Self) -> _ = $convert;
                Ok(Value::$variant(Some(convert(self))))
            }
        }
    )*};
}

to_value! {
    i64 => Integer, |number| *number;
    u32 => Integer, |number| i64::from(*number);
    bool => Integer, |flag| i64::from(*flag);
    str => Text, str::to_owned;
    String => Text, String::clone;
    [u8] => Bytes, <[u8]>::to_vec;
    Vec<u8> => Bytes, Vec::clone;
}

impl ToValue for Value {
    const NULL: Value = Self::Text(None);

    fn to_value(&self) -> Result<Value, BoxDynError> {
        Ok(self.clone())
    }
}

impl<T: ToValue + ?Sized> ToValue for &T {
    const NULL: Value = T::NULL;

    fn to_value(&self) -> Result<Value, BoxDynError> {
        T::to_value(self)
    }
}

impl<T: ToValue> ToValue for Option<T> {
    const NULL: Value = T::NULL;

    fn to_value(&self) -> Result<Value, BoxDynError> {
        self.as_ref().map_or(Ok(T::NULL), T::to_value)
    }
}

impl<T: Serialize> ToValue for TextList<'_, T> {
    const NULL: Value = Value::Text(None);

    fn to_value(&self) -> Result<Value, BoxDynError> {
        Ok(Value::Text(Some(serde_json::to_string(&self.0)?)))
    }
}

impl FromValue for Value {
    fn from_value(value: &Value) -> Result<Self, BoxDynError> {
        Ok(value.clone())
    }
}

impl FromValue for i64 {
    fn from_value(value: &Value) -> Result<Self, BoxDynError> {
        match value {
            Value::Integer(Some(number)) => Ok(*number),
            _ => Err("expected an integer".into()),
        }
    }
}

impl FromValue for u64 {
    fn from_value(value: &Value) -> Result<Self, BoxDynError> {
        Ok(i64::from_value(value)?.try_into()?)
    }
}

impl FromValue for bool {
    fn from_value(value: &Value) -> Result<Self, BoxDynError> {
        Ok(i64::from_value(value)? != 0)
    }
}

impl FromValue for String {
    fn from_value(value: &Value) -> Result<Self, BoxDynError> {
        match value {
            Value::Text(Some(text)) => Ok(text.clone()),
            _ => Err("expected a text".into()),
        }
    }
}

impl FromValue for Vec<u8> {
    fn from_value(value: &Value) -> Result<Self, BoxDynError> {
        match value {
            Value::Bytes(Some(bytes)) => Ok(bytes.clone()),
            Value::Text(Some(text)) => Ok(text.as_bytes().to_vec()),
            _ => Err("expected bytes".into()),
        }
    }
}

impl<T: FromValue> FromValue for Option<T> {
    fn from_value(value: &Value) -> Result<Self, BoxDynError> {
        match value {
            Value::Integer(None) | Value::Text(None) | Value::Bytes(None) => Ok(None),
            value => T::from_value(value).map(Some),
        }
    }
}

/// One row of a result.
#[derive(Clone)]
pub struct SqlRow {
    pub(crate) names: Arc<[String]>,
    pub(crate) values: Vec<Value>,
}

impl SqlRow {
    /// Converts a row of sqlx. `names` keeps the names of the columns for the next row.
    pub(crate) fn of<R: sqlx::Row>(
        row: &R,
        names: &mut Option<Arc<[String]>>,
        value: fn(&R, usize) -> sqlx::Result<Value>,
    ) -> sqlx::Result<Self> {
        let read_names = || {
            row.columns()
                .iter()
                .map(|column| column.name().to_owned())
                .collect()
        };
        let values = (0..row.len()).map(|index| value(row, index));
        Ok(Self {
            names: Arc::clone(names.get_or_insert_with(read_names)),
            values: values.collect::<sqlx::Result<_>>()?,
        })
    }

    /// # Errors
    /// `ColumnNotFound`, `ColumnDecode`.
    pub fn get<T: FromValue>(&self, column: &str) -> sqlx::Result<T> {
        let index = self.names.iter().position(|name| name == column);
        self.at(index.ok_or_else(|| sqlx::Error::ColumnNotFound(column.to_owned()))?)
    }

    pub(crate) fn at<T: FromValue>(&self, index: usize) -> sqlx::Result<T> {
        let value = self.values.get(index);
        let value = value.ok_or_else(|| sqlx::Error::ColumnNotFound(index.to_string()))?;
        T::from_value(value).map_err(|source| sqlx::Error::ColumnDecode {
            index: self.names.get(index).cloned().unwrap_or_default(),
            source,
        })
    }
}

/// A type that can be read from a row. A tuple takes the first columns.
pub trait FromRow: Sized {
    /// # Errors
    /// `ColumnNotFound`, `ColumnDecode`.
    fn from_row(row: &SqlRow) -> sqlx::Result<Self>;
}

impl FromRow for SqlRow {
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
        Ok(row.clone())
    }
}

macro_rules! tuples {
    ($(($($type:ident $index:literal),*))*) => {$(
        impl<$($type: FromValue),*> FromRow for ($($type,)*) {
            fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
                Ok(($(row.at::<$type>($index)?,)*))
            }
        }
    )*};
}

tuples! {
    (A 0)
    (A 0, B 1)
    (A 0, B 1, C 2)
    (A 0, B 1, C 2, D 3)
    (A 0, B 1, C 2, D 3, E 4)
    (A 0, B 1, C 2, D 3, E 4, F 5)
    (A 0, B 1, C 2, D 3, E 4, F 5, G 6)
}
